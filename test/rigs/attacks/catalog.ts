/** Every attack and flood by its name. `test/unit/conventions/floods.test.ts` fails if a route has no flood. */
import type { Attacks } from "./attack.ts";
import type { Floods } from "./floods/flood.ts";
import { NODE_FLOODS } from "./floods/node-floods.ts";
import { SERVICE_FLOODS } from "./floods/service-floods.ts";
import { NODE_ATTACKS } from "./node-attacks.ts";
import { SERVICE_ATTACKS } from "./service-attacks.ts";

export const ATTACKS: Attacks = { ...SERVICE_ATTACKS, ...NODE_ATTACKS };
export const FLOODS: Floods = { ...SERVICE_FLOODS, ...NODE_FLOODS };
