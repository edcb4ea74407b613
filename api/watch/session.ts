import { sameData } from '../../domain/common/same-data.ts';
import { swarmNameIn } from '../../domain/spec/labels/cluster.ts';
import type { Applied } from '../../domain/store/changes.ts';
import type { View } from '../../domain/store/view.ts';
import { builtVersion } from '../../domain/common/version.ts';
import { LoadWatch } from './loads.ts';
import { Picture } from './picture.ts';
import type { FeedPorts } from './ports.ts';
import { type Place, RecentLines } from './recent-lines.ts';
import { nodeName } from './row-of.ts';
import type { Changes, SwarmRow, Whole } from './rows.ts';
import { ProblemWatch } from './problems.ts';
import { encryptsTraffic } from '../../domain/orchestration/network/encryption.ts';

/** Heartbeat: a line without changes shows that the manager is alive. */
const silenceMsMax = 3_000;
/** How long an update may block the event loop, ms. */
const turnMs = 5;

/** Produces the lines of the dashboard stream for all readers. The numbers of nodes, services and cells are valid for its lifetime. */
export class WatchSession {
  readonly #ports: FeedPorts;
  readonly #stream: string;
  readonly #clusterId: string;
  readonly #picture: Picture;
  #view: View;
  #swarm: SwarmRow | undefined;
  readonly #recent: RecentLines;
  /** Time of the last line, ms. */
  #lastAt: number | undefined;
  readonly #problems: ProblemWatch;
  readonly #loads: LoadWatch;
  #leaderLostAt: number | undefined;

  constructor(view: View, ports: FeedPorts) {
    this.#ports = ports;
    this.#view = view;
    this.#stream = ports.newStream();
    this.#clusterId = view.cluster()?.id ?? '';
    this.#picture = new Picture(view);
    const now = (): number => ports.clock.now();
    this.#problems = new ProblemWatch(now);
    this.#loads = new LoadWatch(ports.swarm, now);
    this.#recent = new RecentLines({ stream: this.#stream, index: view.index });
  }

  get hasNews(): boolean {
    return this.#picture.hasNews;
  }

  note(changes: readonly Applied[]): void {
    this.#picture.note(changes);
  }

  /**
   * Brings the dashboard's rows up to date, and returns the changes as the next line for connected readers. Returns undefined on the first
   * call, and if nothing has changed and no heartbeat is due. Rejects if this node is no longer a manager of the same swarm.
   */
  async next(hasNewReader = false): Promise<string | undefined> {
    const { swarm, clock, wallNow } = this.#ports;
    if (!swarm.local().manager) throw new Error('this node is no longer a manager');
    // without a leader nothing changes, and a read would wait for one
    if (swarm.leaderId() !== '') this.#view = await swarm.read().catch(() => this.#view);
    if (this.#view.cluster()?.id !== this.#clusterId) throw new Error('this is another swarm');
    const { index } = this.#view;
    // Any change of the state may change the problems, so they are marked as stale.
    if (this.hasNews) this.#problems.note();
    const drawing = await this.#picture.update(this.#view, this.#yielder());
    const swarmChange = this.#swarmRowChange();
    const problems = this.#problems.isDue(hasNewReader) && (await this.#checkProblems());
    const news = { ...drawing, ...swarmChange, ...problems, ...this.#load() };
    const isFirst = this.#lastAt === undefined;
    const hasNoChanges = Object.keys(news).length === 0;
    const isHeartbeatDue = clock.now() - (this.#lastAt ?? 0) >= silenceMsMax;
    if (!isFirst && hasNoChanges && !isHeartbeatDue) return undefined;
    this.#lastAt = clock.now();
    // there are no readers yet; new ones get the whole state
    if (isFirst) return undefined;
    const text = lineOf({ kind: 'changes', index, at: wallNow(), ...news });
    this.#recent.add(index, text);
    return text;
  }

  /** Returns the first text for a new reader: the lines that it missed since `from`, or else the whole state. */
  begin(from: Place | undefined): string {
    const { index } = this.#view;
    const at = this.#ports.wallNow();
    const missed = from && this.#recent.after(from);
    // An empty line of changes follows the missed lines, to give the reader the current index.
    if (missed !== undefined) return missed + lineOf({ kind: 'changes', index, at });
    return lineOf({
      kind: 'whole',
      index,
      stream: this.#stream,
      at,
      swarm: this.#swarm as SwarmRow,
      ...this.#picture.whole,
      ...this.#problems.rows,
      load: this.#loads.rows(this.#picture.numbers.node),
    });
  }

  close(): void {
    this.#loads.close();
  }

  #load(): Pick<Changes, 'load'> {
    const load = this.#loads.take(this.#picture.numbers.node);
    return load === undefined ? {} : { load };
  }

  async #checkProblems(): Promise<Pick<Changes, 'troubles' | 'notices'>> {
    const { wallNow, nodeMetrics } = this.#ports;
    const leaderLostAt = this.#leaderLostAt;
    const known = {
      ...(await nodeMetrics()),
      view: this.#view,
      ...(leaderLostAt && { leaderLostAt }),
    };
    return this.#problems.check(known, wallNow(), this.#picture.numbers) ?? {};
  }

  /** Returns the swarm's row, with its name and leader, if it has changed. It also records since when there has been no leader. */
  #swarmRowChange(): Pick<Changes, 'swarm'> {
    const { swarm } = this.#ports;
    const localNode = this.#view.node(swarm.local().nodeId);
    const leader = this.#picture.numbers.node(swarm.leaderId());
    const name = swarmNameIn(this.#view.cluster()?.spec.Labels ?? {});
    const row = {
      id: this.#clusterId,
      hostname: localNode === undefined ? '' : nodeName(localNode),
      version: builtVersion,
      ...(name !== undefined && { name }),
      ...(leader !== undefined && { leader }),
      ...(encryptsTraffic(this.#view) && { encrypted: true as const }),
    };
    this.#leaderLostAt =
      leader === undefined ? (this.#leaderLostAt ?? this.#ports.wallNow()) : undefined;
    if (sameData(row, this.#swarm)) return {};
    this.#swarm = row;
    this.#problems.note();
    return { swarm: row };
  }

  /** Returns a function that yields to other work whenever an update has run for `turnMs`. */
  #yielder(): () => Promise<void> | undefined {
    const { clock, turns } = this.#ports;
    let end = clock.now() + turnMs;
    return () => {
      if (clock.now() < end) return undefined;
      return turns.next().then(() => {
        end = clock.now() + turnMs;
      });
    };
  }
}

const lineOf = (line: Whole | Changes): string => `${JSON.stringify(line)}\n`;
