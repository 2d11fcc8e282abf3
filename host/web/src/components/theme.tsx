import { load, store } from "../storage";
import { Icon } from "./icon";

const KEY = "barbless.theme";

/** Without a stored theme, the page follows the system. */
export function applyStoredTheme() {
  document.documentElement.dataset.theme = load(KEY) ?? "";
}

function toggle() {
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const next = (load(KEY) || system) === "dark" ? "light" : "dark";
  store(KEY, next === system ? "" : next);
  applyStoredTheme();
}

export function ThemeButton() {
  const label = "Switch between light and dark";
  return (
    <button class="icon-button" aria-label={label} title={label} onClick={toggle}>
      <Icon name="theme" />
    </button>
  );
}
