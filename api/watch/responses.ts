/** The responses of the dashboard's routes, except `GET /natswarm/watch`. */

/** Why a task has no node. */
export interface Why {
  /** The task's name, such as `shop_search.10`. */
  readonly task: string;
  /** The scheduler's text. */
  readonly message: string;
  /** The filters that refuse nodes, those with most nodes first. Each node counts for the first filter that refuses it. */
  readonly filters: readonly {
    /** The node's state, its free resources, or any other rule. */
    readonly filter: 'state' | 'room' | 'rule';
    readonly text: string;
    readonly nodes: readonly {
      readonly id: string;
      /** Why this node does not fit: `11.2 GiB free`, `down`. */
      readonly lacks: string;
      /** The missing amount, for sorting. Absent for filters without amounts. */
      readonly missing?: number;
    }[];
  }[];
  /** IDs of the nodes that fit now. */
  readonly fits: readonly string[];
}

interface Lists {
  readonly created: readonly PlannedTask[];
  /** The tasks that would stop without a replacement. */
  readonly removed: readonly PlannedTask[];
  readonly replaced: readonly PlannedTask[];
  /** The new tasks for which there would be no node. They are in no other list. */
  readonly waiting: readonly (PlannedTask & { readonly why: string })[];
}

/** What a command would do with the tasks, if nothing else happened. Long lists are truncated. */
export interface Outcome extends Lists {
  readonly counts: Readonly<Record<keyof Lists, number>>;
  /** Why something would not happen, or only later. */
  readonly reasons: readonly string[];
}

export interface PlannedTask {
  /** The task's name, such as `shop_web.3`. */
  readonly name: string;
  /** IDs of the present and the future node. */
  readonly from?: string;
  readonly to?: string;
}
