/** The first line of a bundle that is an ES module. Its CommonJS packages call `require`, which such a module lacks. */
export const requireBanner = {
  js: "import { createRequire as requireFrom } from 'node:module'; const require = requireFrom(import.meta.url);",
};
