/** The cells of the bootstrap matrix that CI runs. */
import { defineMatrixTests } from "./matrix.ts";

defineMatrixTests("interop");
