import { useEffect, useState } from "preact/hooks";
import { age } from "../format";

const clocks = new Set<(now: number) => void>();
setInterval(() => document.hidden || clocks.forEach((set) => set(Date.now())), 1000);

/** "5m ago", or with `future` "in 5m", kept current. */
export function Relative({ time, future }: { time: string | null; future?: boolean }) {
  const [, set] = useState(0);
  useEffect(() => {
    clocks.add(set);
    return () => clocks.delete(set);
  }, []);
  const date = new Date(time ?? NaN);
  if (isNaN(date.getTime())) return <span class="muted">–</span>;
  const seconds = ((Date.now() - date.getTime()) / 1000) * (future ? -1 : 1);
  return (
    <time dateTime={date.toISOString()} title={date.toLocaleString()}>
      {seconds < 1 ? "now" : future ? `in ${age(seconds)}` : `${age(seconds)} ago`}
    </time>
  );
}

/** The local time of day, with the date unless it is today. */
export function Clock({ time }: { time: string }) {
  const date = new Date(time);
  if (isNaN(date.getTime())) return <span class="muted">–</span>;
  const isToday = date.toDateString() === new Date().toDateString();
  return (
    <time dateTime={date.toISOString()} title={date.toISOString()}>
      {isToday ? "" : `${date.toDateString().slice(4, 10)} `}
      {date.toTimeString().slice(0, 8)}
    </time>
  );
}
