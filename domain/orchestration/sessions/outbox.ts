// Builds the messages ("parts") that tell one node about its tasks during one session. The session begins with the full set of the node's
// tasks, split into parts of limited size. Later parts have only the tasks that have changed. To save bytes, the fields that all tasks of
// a service version share (their "template") are sent once, and a task that has ended is sent without its spec.
import { limits } from '../../common/limits.ts';
import type { Task } from '../../model/objects.ts';
import {
  type OwnPart,
  ownPartOf,
  type Template,
  templateKey,
  templateOf,
} from '../../model/template.ts';
import { type EndedTask, endedOf, hasEndedOnNode } from './ended.ts';

/** The content of one message to a node. */
export interface AssignmentPart {
  /** Whether it belongs to the full set: the list of all tasks of the node, with which a session begins. */
  readonly full: boolean;
  /** Whether the full set continues in the next part. */
  readonly more: boolean;
  /** The templates of these tasks that the node does not have yet. A template is what the tasks of one service version share. */
  readonly templates: readonly Template[];
  /** New or changed tasks, each without the fields that its template has. */
  readonly put: readonly OwnPart[];
  /** Assigned tasks that have already ended on the node. */
  readonly ended: readonly EndedTask[];
  /** IDs of the tasks that are no longer assigned to the node. */
  readonly remove: readonly string[];
}

interface OutboxInput {
  readonly ids: readonly string[];
  /** Keys of templates that the node has from an earlier session. */
  readonly has: readonly string[];
  /** Returns the task's present state, or undefined if it is not assigned to the node. */
  readonly task: (id: string) => Task | undefined;
  /** Returns a value's encoded size in a message, bytes. */
  readonly sizeOf: (value: unknown) => number;
}

/** Caches encoded sizes by spec, which many tasks share. */
const sizes = new WeakMap<object, number>();

/** The assignments that a node still has to get. It holds only IDs, and builds each part when it is sent. */
export class Outbox {
  readonly #input: OutboxInput;
  /** IDs of the tasks to send, in order. The full set comes first. */
  readonly #waiting: Set<string>;
  /** How many tasks of the full set have not been sent yet. */
  #fullSetRemaining: number;
  #isSendingFullSet = true;
  /** Maps the ID of each task sent in this session to its template's key. The key is '' for a task that was sent only as ended. */
  readonly #sent = new Map<string, string>();
  /** How many of the sent tasks use each template. The node drops unused ones. */
  readonly #templateUseCounts = new Map<string, number>();
  /** Keys of the templates that the node has from an earlier session. It keeps them only until the full set is complete. */
  #earlierTemplates: ReadonlySet<string>;

  constructor(input: OutboxInput) {
    this.#input = input;
    this.#waiting = new Set(input.ids);
    this.#fullSetRemaining = input.ids.length;
    this.#earlierTemplates = new Set(input.has);
  }

  /** Queues tasks. Each is sent in the state that it has when its turn comes. */
  add(ids: Iterable<string>): void {
    for (const id of ids) this.#waiting.add(id);
  }

  /** Builds the next message and dequeues its tasks. Returns undefined if there is nothing to send. An empty full set is still sent. */
  next(): { readonly part: AssignmentPart; readonly bytes: number } | undefined {
    const draft = new Draft();
    const full = this.#isSendingFullSet;
    for (const id of this.#waiting) {
      if (!this.#take(id, draft)) break;
      this.#waiting.delete(id);
      if (this.#fullSetRemaining > 0) this.#fullSetRemaining -= 1;
    }
    if (!full && draft.isEmpty) return undefined;
    const more = this.#fullSetRemaining > 0;
    if (full && !more) {
      this.#isSendingFullSet = false;
      this.#earlierTemplates = new Set();
    }
    const { templates, put, ended, remove, bytes } = draft;
    return { part: { full, more, templates, put, ended, remove }, bytes };
  }

  /** Adds one task to the part; returns false if it does not fit. */
  #take(id: string, part: Draft): boolean {
    const task = this.#input.task(id);
    const wasSent = this.#sent.has(id);
    if (task === undefined) {
      if (!wasSent) return true;
      if (!part.tryReserve(this.#input.sizeOf(id))) return false;
      part.remove.push(id);
      this.#forget(id);
      return true;
    }
    if (!hasEndedOnNode(task)) return this.#takeLive(task, part);
    // A node that got the task in this session knows that it has ended. It needs the task again only to learn that it is
    // "evidence": a failed task that belongs to no slot, and is kept for its log.
    if (wasSent && !task.isEvidence) return true;
    return this.#takeEnded(task, part);
  }

  #takeEnded(task: Task, part: Draft): boolean {
    const ended = endedOf(task);
    if (!part.tryReserve(this.#input.sizeOf(ended))) return false;
    part.ended.push(ended);
    if (!this.#sent.has(task.id)) this.#sent.set(task.id, '');
    return true;
  }

  #takeLive(task: Task, part: Draft): boolean {
    const key = templateKey(task);
    const needsTemplate = !this.#templateUseCounts.has(key) && !this.#earlierTemplates.has(key);
    const ownPart = ownPartOf(task);
    const bytes = this.#input.sizeOf(ownPart) + (needsTemplate ? this.#sizeOfTemplate(task) : 0);
    if (!part.tryReserve(bytes)) return false;
    if (needsTemplate) part.templates.push(templateOf(task));
    part.put.push(ownPart);
    if (!this.#sent.has(task.id)) {
      this.#sent.set(task.id, key);
      this.#templateUseCounts.set(key, (this.#templateUseCounts.get(key) ?? 0) + 1);
    }
    return true;
  }

  #sizeOfTemplate(task: Task): number {
    return sizes.getOrInsertComputed(task.spec, () => this.#input.sizeOf(templateOf(task)));
  }

  /** Records that the node no longer has the task, nor its template if no other task uses that. */
  #forget(id: string): void {
    const key = this.#sent.get(id) ?? '';
    this.#sent.delete(id);
    const left = (this.#templateUseCounts.get(key) ?? 0) - 1;
    if (left > 0) this.#templateUseCounts.set(key, left);
    else this.#templateUseCounts.delete(key);
  }
}

/** A part under construction. It accepts at least one item of any size. */
class Draft {
  readonly templates: Template[] = [];
  readonly put: OwnPart[] = [];
  readonly ended: EndedTask[] = [];
  readonly remove: string[] = [];
  bytes = 0;

  get isEmpty(): boolean {
    return this.put.length + this.ended.length + this.remove.length === 0;
  }

  /** Reserves space for one item, or returns false if the part is too full for it. */
  tryReserve(bytes: number): boolean {
    if (!this.isEmpty && this.bytes + bytes > limits.assignPartBytesMax) return false;
    this.bytes += bytes;
    return true;
  }
}
