import { MemoryBackend } from "#test/support/memory-backend.ts";
import { backendContract } from "./support/contract.ts";

backendContract("memory", () => Promise.resolve({ backend: new MemoryBackend() }));
