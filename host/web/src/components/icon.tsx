const RING = "M8 1.75a6.25 6.25 0 1 0 0 12.5a6.25 6.25 0 0 0 0-12.5z";

const PATHS = {
  good: `${RING}M5.3 8.2l1.9 1.9 3.5-3.9`,
  bad: "M5.4 1.75h5.2l3.65 3.65v5.2l-3.65 3.65H5.4L1.75 10.6V5.4zM6 6l4 4M10 6l-4 4",
  warn: "M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5v.01",
  busy: `${RING}M8 4.75V8l2.2 1.4`,
  idle: `${RING}M5.5 8h5`,
  info: `${RING}M8 7.5V11M8 5.2v.01`,
  lock: "M3.5 7h9v6.5h-9zM5.5 7V5a2.5 2.5 0 0 1 5 0v2",
  pulse: "M1.5 8h3l2-4.5 3 9 2-4.5h3",
  copy: "M5.5 5.5h8v8h-8zM10.5 3V2.5h-8v8H3",
  check: "M3 8.5l3.2 3.2L13 4.5",
  retry: "M13.2 9.5a5.4 5.4 0 1 1-1-4.9L13.5 6M13.5 2.5V6H10",
  skip: "M3.5 3.5L10 8l-6.5 4.5zM12.5 3.5v9",
  play: "M4.5 3l8 5-8 5z",
  download: "M8 2.5v8M4.8 7.5L8 10.7l3.2-3.2M3 13.5h10",
  search: "M7 2.5a4.5 4.5 0 1 0 0 9a4.5 4.5 0 0 0 0-9zM10.4 10.4l3.1 3.1",
  theme: `${RING}M8 1.75v12.5M8 5h5M8 8h6M8 11h5`,
  box: "M8 1.75l5.5 3v6.5l-5.5 3-5.5-3v-6.5zM2.7 4.9L8 7.8l5.3-2.9M8 7.8V14",
  right: "M6 3.5L10.5 8 6 12.5",
  down: "M3.5 6L8 10.5 12.5 6",
  close: "M4 4l8 8M12 4l-8 8",
};

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
