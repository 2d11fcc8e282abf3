import { useEffect, useRef, useState } from "preact/hooks";
import { useSession } from "../api/session";
import { shell } from "../format";
import { Icon } from "./icon";

const CONFIRMATION_MS = 2000;

/** A command line with a button that copies it. */
export function Command({ line }: { line: string }) {
  const [copied, setCopied] = useState(false);
  const code = useRef<HTMLElement>(null);
  useEffect(() => {
    const timer = copied ? setTimeout(() => setCopied(false), CONFIRMATION_MS) : undefined;
    return () => clearTimeout(timer);
  }, [copied]);

  async function copy() {
    try {
      await navigator.clipboard.writeText(line);
      setCopied(true);
    } catch {
      // Without access to the clipboard, leave only the keystroke to the user.
      if (code.current) getSelection()?.selectAllChildren(code.current);
    }
  }

  return (
    <div class="command">
      <code ref={code}>
        {line.split(/( )/).map((word, index) =>
          word.startsWith("-") ? (
            <span key={index} class="flag">
              {word}
            </span>
          ) : (
            word
          ),
        )}
      </code>
      <button
        type="button"
        class="icon-button"
        aria-label={copied ? "Copied" : "Copy command"}
        title="Copy"
        onClick={copy}
      >
        <Icon name={copied ? "check" : "copy"} />
      </button>
    </div>
  );
}

/** A `barbless` command, with the flags that make it reach the same cluster as this page. */
export function Cli({ words }: { words: (string | number)[] }) {
  return <Command line={shell("barbless", ...words) + useSession().flags} />;
}

/** A `kubectl` command for the same cluster. kubectl has none of the flags that locate the operator. */
export function Kubectl({ words }: { words: string[] }) {
  const flags = useSession().flags.replace(/ --operator-[a-z-]+ \S+/g, "");
  return <Command line={shell("kubectl", ...words) + flags} />;
}

/** The command that prints what a card shows. */
export function CliFooter({ words }: { words: (string | number)[] }) {
  return (
    <div class="card-footer">
      <Cli words={words} />
    </div>
  );
}
