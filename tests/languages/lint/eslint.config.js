import js from "@eslint/js";
import typescript from "typescript-eslint";

export default [
  { ignores: ["node_modules", "**/sdk/contract", "**/barbless.d.ts"] },
  js.configs.recommended,
  ...typescript.configs.strict,
  // Errors leave out their cause on purpose: the message of a parser quotes its input, which can be a secret.
  { files: ["**/quickjs/runtime/*", "**/typescript/engine/*"], rules: { "preserve-caught-error": "off" } },
  // These use the globals of the interpreter, and the tests run them.
  { files: ["**/javascript/hooks/*.js", "**/node-parity/*"], rules: { "no-undef": "off" } },
];
