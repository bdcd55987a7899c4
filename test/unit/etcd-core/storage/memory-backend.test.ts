import { MemoryBackend } from "#test/support/memory-backend.ts";
import { describeBackendContract } from "./support/contract.ts";

describeBackendContract("memory", () => Promise.resolve({ backend: new MemoryBackend() }));
