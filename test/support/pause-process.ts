/** Stops this thread as SIGSTOP or a busy machine would: timers become overdue, and input waits in the kernel. */
export function pauseProcess(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
