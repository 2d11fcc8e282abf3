import js from "@eslint/js";
import typescript from "typescript-eslint";

export default [
  { ignores: ["node_modules", "**/sdk/contract", "**/barbless.d.ts"] },
  js.configs.recommended,
  ...typescript.configs.strict,
  // These use the globals of the interpreter, and the tests run them.
  { files: ["**/javascript/hooks/*.js", "**/node-parity/*"], rules: { "no-undef": "off" } },
];
