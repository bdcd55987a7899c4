import { interactionEnvironment } from "./support/interaction-environment.ts";
import { testScripts } from "./support/script-tests.ts";

testScripts(interactionEnvironment);
