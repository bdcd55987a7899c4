/** A reader of YAML that is loaded when there is something to read: it is larger than all else that reads flags. */
import { createRequire } from "node:module";

const require = createRequire(import.meta.url);

export const parseDocument: typeof import("yaml").parseDocument = (text, options) => {
  const yaml = require("yaml") as typeof import("yaml");
  return yaml.parseDocument(text, options);
};
