import {
  hasTransferEnded,
  type LocalVolume,
  type VolumeSnapshot,
} from '../domain/model/api-volume.ts';
import { pause, systemClock } from '../lib/clock.ts';

export interface RestoreOptions {
  readonly node?: string;
  /** The same as `node`. */
  readonly to?: string;
  /** The volume whose backup is restored. Default: this volume. */
  readonly source?: string;
  readonly secret?: string;
  readonly snapshot?: string;
  readonly overwrite?: boolean;
}

export interface BackupOptions {
  readonly secret?: string;
  /** A cron expression. If omitted, a backup also runs immediately. */
  readonly schedule?: string;
  readonly method?: 'stop' | 'dump' | 'dump-tar';
  readonly command?: string;
  readonly service?: string;
  readonly keep?: string;
  /** For the method `stop`, such as `90s`. */
  readonly maxDowntime?: string;
  /** Begins a history beside the snapshots of other data. */
  readonly newHistory?: boolean;
}

export interface Requester {
  request(operation: string, body: object): Promise<unknown>;
}

const pollMs = 500;

/** A handle to a local volume, identified by name (see docs/volumes.md). Specify nodes by ID or hostname. */
export class Volume {
  readonly name: string;
  readonly #swarm: Requester;

  constructor(swarm: Requester, name: string) {
    this.#swarm = swarm;
    this.name = name;
  }

  async get(): Promise<LocalVolume> {
    return (await this.#swarm.request('volume.get', { id: this.name })) as LocalVolume;
  }

  /** Moves the volume to a node and waits for completion. Rejects if the move fails. */
  async move(
    node: string,
    options: { readonly from?: string; readonly overwrite?: boolean } = {},
  ): Promise<void> {
    await this.#follow(await this.#send('move', { ...options, node }));
  }

  /** Restores a backup and waits until the data is in place. */
  async restore(options: RestoreOptions = {}): Promise<void> {
    await this.#follow(await this.#send('restore', options));
  }

  /** Creates or updates the backup job and returns its ID. */
  backup(options: BackupOptions = {}): Promise<string> {
    return this.#send('backup', options);
  }

  /** Lists the backups in the volume's repository, the oldest first. */
  async snapshots(
    options: { readonly secret?: string; readonly node?: string } = {},
  ): Promise<readonly VolumeSnapshot[]> {
    return (await this.#swarm.request('volume.snapshots', {
      ...options,
      id: this.name,
    })) as VolumeSnapshot[];
  }

  /** Cancels the volume's transfer, or the present run of its backup. */
  async cancel(): Promise<void> {
    await this.#send('cancel', {});
  }

  /** Makes a copy the home. `copy` is its `Volume`, if the node has several. */
  async adopt(node: string, options: { readonly copy?: string } = {}): Promise<void> {
    const id = await this.#send('adopt', { ...options, node });
    if (id !== this.name) await this.#follow(id);
  }

  async release(options: { readonly node?: string } = {}): Promise<void> {
    await this.#send('release', options);
  }

  async prune(
    options: { readonly node?: string; readonly copy?: string; readonly expect?: string } = {},
  ): Promise<void> {
    await this.#send('prune', options);
  }

  async #send(verb: string, fields: object): Promise<string> {
    return (
      (await this.#swarm.request(`volume.${verb}`, { ...fields, id: this.name })) as { ID: string }
    ).ID;
  }

  async #follow(transferId: string): Promise<void> {
    const { signal } = new AbortController();
    while (!hasTransferEnded(await this.get(), transferId))
      await pause(systemClock, pollMs, signal);
  }
}
