/**
 * Re-raises the signal, so that the parent sees what ended the process. PID 1 in a container does not receive such
 * signals, and exits with 0 instead. Source: etcd `pkg/osutil/interrupt_unix.go`.
 */
export function endBySignal(signal: NodeJS.Signals): never {
  process.removeAllListeners(signal);
  if (process.pid !== 1) process.kill(process.pid, signal);
  process.exit(0);
}
