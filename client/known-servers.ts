import { mkdirSync, readFileSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { parseJson } from '../lib/parse-json.ts';
import { requireOwn, writeOwnFile } from './new-file.ts';
import { userMessage } from './user-message.ts';

/** An SSH destination that the user has named or confirmed for a node. Destinations from the swarm's own data are never recorded. */
export interface KnownServer {
  /** `[USER@]HOST[:PORT]` */
  readonly destination: string;
  readonly swarmId: string;
  readonly nodeId: string;
  /** The role as last reported by a manager. A server's claim about itself does not count. */
  readonly isManager: boolean;
}

const serversMax = 10_000;

const defaultFile = (): string =>
  join(process.env['XDG_CONFIG_HOME'] || join(homedir(), '.config'), 'natswarm', 'servers.json');

const isServer = (entry: Partial<KnownServer> | null): boolean =>
  [entry?.destination, entry?.swarmId, entry?.nodeId].every((field) => typeof field === 'string') &&
  typeof entry?.isManager === 'boolean';

/** The workstation's list of servers in `servers.json`, used for manager failover. Commands work without it, so errors only warn. */
export class KnownServers {
  readonly #file: string;
  readonly #warn: (line: string) => void;
  #hasWarned = false;

  constructor(file: string, warn: (line: string) => void) {
    this.#file = file;
    this.#warn = warn;
  }

  all(): readonly KnownServer[] {
    return this.#attempt(() => this.#read()) ?? [];
  }

  /** Records a server, replacing any entry with the same destination. */
  add(server: KnownServer): void {
    this.update((all) => [...all.filter((one) => one.destination !== server.destination), server]);
  }

  /** Applies a change to the list and saves it. An unreadable file is left unchanged. */
  update(change: (all: readonly KnownServer[]) => readonly KnownServer[]): void {
    this.#attempt(() => {
      const before = this.#read();
      const servers = change(before).slice(-serversMax);
      if (JSON.stringify(servers) === JSON.stringify(before)) return;
      mkdirSync(dirname(this.#file), { recursive: true, mode: 0o700 });
      writeOwnFile(this.#file, `${JSON.stringify({ servers }, undefined, 2)}\n`, true);
    });
  }

  #read(): readonly KnownServer[] {
    const found = statSync(this.#file, { throwIfNoEntry: false });
    if (found === undefined) return [];
    requireOwn(this.#file);
    if ((found.mode & 0o022) !== 0) throw new Error('other users can write to it; run chmod 600');
    const content = parseJson(readFileSync(this.#file, 'utf8')) as { servers?: unknown } | null;
    if (Array.isArray(content?.servers) && content.servers.every(isServer)) return content.servers;
    throw new Error('it is not a list of servers; delete it');
  }

  #attempt<T>(work: () => T): T | undefined {
    try {
      return work();
    } catch (error) {
      if (!this.#hasWarned)
        this.#warn(
          `Warning: cannot use ${this.#file}, which failover needs: ${userMessage(error)}`,
        );
      this.#hasWarned = true;
      return undefined;
    }
  }
}

let sharedInstance: KnownServers | undefined;

export const knownServers = (): KnownServers =>
  (sharedInstance ??= new KnownServers(defaultFile(), (line) => process.stderr.write(`${line}\n`)));

/** Returns the other recorded managers of a server's swarm, which are the candidates for failover. */
export const otherManagers = (
  all: readonly KnownServer[],
  { swarmId, nodeId }: KnownServer,
): readonly KnownServer[] =>
  all.filter((one) => one.isManager && one.swarmId === swarmId && one.nodeId !== nodeId);

/** The part of a daemon's `/info` that identifies it. */
export interface SwarmReport {
  readonly NodeID: string;
  readonly ControlAvailable: boolean;
  /** Present on a manager that has a leader. */
  readonly Cluster?: object;
  readonly RemoteManagers: readonly { readonly NodeID: string }[] | null;
}

/** Returns the list after a server's report. A server with a new node ID is dropped; a manager's report updates its swarm's roles. */
export function afterReport(
  all: readonly KnownServer[],
  reporter: KnownServer,
  { NodeID, ControlAvailable, RemoteManagers }: SwarmReport,
): readonly KnownServer[] {
  // A daemon without a node ID, such as one outside a swarm, tells nothing about the recorded node.
  if (NodeID === '') return all;
  if (NodeID !== reporter.nodeId)
    return all.filter((one) => one.destination !== reporter.destination);
  // Only a server that is already recorded as a manager is trusted with roles, so that a worker cannot make itself a failover target.
  if (!reporter.isManager || !ControlAvailable || RemoteManagers === null) return all;
  const managers = new Set([NodeID, ...RemoteManagers.map((manager) => manager.NodeID)]);
  return all.map((one) =>
    one.swarmId === reporter.swarmId ? { ...one, isManager: managers.has(one.nodeId) } : one,
  );
}
