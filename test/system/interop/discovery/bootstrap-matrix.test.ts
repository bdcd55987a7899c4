/** The cells of the bootstrap matrix for which CI has no time. */
import { defineMatrixTests } from "#test/interop/discovery/bootstrap-matrix/matrix.ts";

defineMatrixTests("system");
