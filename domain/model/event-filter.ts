/** Selects events. An event must match each list that is given. */
export interface EventFilter {
  /** Types, such as `natswarm.task.failed`, or all of a kind: `natswarm.task.*`. */
  readonly types?: readonly string[] | undefined;
  /** Names of services, for their own events and those of their tasks. */
  readonly services?: readonly string[] | undefined;
  /** Names of stacks, for the events of their services, tasks and releases. */
  readonly stacks?: readonly string[] | undefined;
}
