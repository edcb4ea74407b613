/** An error in a template, with its position. Errors of the parser have only a line, and no syntax node. */
export class TemplateError extends Error {
  readonly where: ErrorPlace | undefined;
  constructor(message: string, where?: ErrorPlace) {
    super(message);
    this.where = where;
  }
}

/** Either the line that the parser had reached, or the node that could not be evaluated. */
export type ErrorPlace =
  | { readonly line: number }
  | { readonly at: number; readonly text: string; readonly template: string };

/** Why a function failed; the evaluation adds the place. */
export class CallError extends TemplateError {}

/** Returns the error text for a feature of Go's templates that natswarm does not support. */
export const unsupported = (what: string): string =>
  `${what} not supported by natswarm's templates`;
