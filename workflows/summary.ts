/** The result of a workflow that may have done only a part of its work. */
export interface Summary {
  readonly text: string;
  readonly isComplete: boolean;
}
