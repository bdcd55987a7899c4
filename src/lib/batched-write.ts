/** Joins the texts of one tick into one write. A group commit logs hundreds of lines, and each write is a system call. */
export function batchedWrite(write: (text: string) => void): (text: string) => void {
  let pending = "";
  const flush = (): void => {
    if (pending !== "") write(pending);
    pending = "";
  };
  process.once("exit", flush);
  return (text) => {
    if (pending === "") process.nextTick(flush);
    pending += text;
  };
}
