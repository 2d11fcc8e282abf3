import js from "@eslint/js";
import typescript from "typescript-eslint";

export default [{ ignores: ["node_modules"] }, js.configs.recommended, ...typescript.configs.strict];
