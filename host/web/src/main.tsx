import { render } from "preact";
import { takeTokenFromAddress } from "./api/token";
import { App } from "./app";
import { applyStoredTheme } from "./components/theme";

takeTokenFromAddress();
// Pasting the URL of a restarted server into this tab changes only the fragment.
addEventListener("hashchange", () => takeTokenFromAddress() && location.reload());
applyStoredTheme();

const root = document.getElementById("app");
if (root) render(<App />, root);
