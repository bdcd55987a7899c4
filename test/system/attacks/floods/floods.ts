/** Every flood by its name. `test/conventions/floods.test.ts` fails if a route has none. */
import type { Floods } from "./flood.ts";
import { NODE_FLOODS } from "./node-floods.ts";
import { SERVICE_FLOODS } from "./service-floods.ts";

export const FLOODS: Floods = { ...SERVICE_FLOODS, ...NODE_FLOODS };
