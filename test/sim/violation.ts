/** The error with which a checker of any simulator fails a run. */
export class Violation extends Error {
  readonly checker: string;

  constructor(checker: string, message: string) {
    super(message);
    this.name = "Violation";
    this.checker = checker;
  }
}
