/** A hint of the server, whose `backquoted` parts are shown as code. */
export function Prose({ text, muted }: { text: string; muted?: boolean }) {
  return (
    <p class={muted ? "message muted" : "message"}>
      {text.split(/`([^`]+)`/).map((part, index) => (index % 2 ? <code key={index}>{part}</code> : part))}
    </p>
  );
}
