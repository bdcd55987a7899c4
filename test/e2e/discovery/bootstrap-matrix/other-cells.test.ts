/** The cells of the bootstrap matrix for which CI has no time. */
import { defineMatrixTests } from "./matrix.ts";

defineMatrixTests("system");
