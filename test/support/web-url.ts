/** A cheap equivalent of fast-check's `webUrl`, whose paths first build the same map as the string unit "binary". */
import { constantFrom, domain, string, tuple } from "fast-check";

const PATH_PIECES = [..."az09/-._~!$&'()*+,;=:@".split(""), "%20", "%C3%A9"];

export const webUrl = tuple(
  constantFrom("http", "https"),
  domain(),
  string({ unit: constantFrom(...PATH_PIECES) }),
).map(([scheme, host, path]) => `${scheme}://${host}${path === "" ? "" : `/${path}`}`);
