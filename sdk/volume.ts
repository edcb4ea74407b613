import {
  hasTransferEnded,
  type LocalVolume,
  passedVerification,
  type VolumeSnapshot,
} from '../domain/interface/operations/local-volume.ts';
import type { BusOperation, RequestOf, ResponseOf } from '../domain/interface/operations/mod.ts';
import { recordNameOf } from '../domain/orchestration/volume-placement/directories.ts';
import { callOf, type OptionsOf, poll, type Requester } from './requester.ts';
import type { CallOptions } from './types.ts';

export type RestoreOptions = OptionsOf<'volume.restore'>;
export type BackupOptions = OptionsOf<'volume.backup'>;

const pollMs = 500;

/**
 * A handle to a local volume, identified by name, or to a tracked directory, by its path (see docs/volumes.md). Specify nodes by ID or
 * hostname. An aborted call stops waiting; use `cancel` to stop the transfer.
 */
export class Volume {
  readonly name: string;
  readonly #swarm: Requester;

  constructor(swarm: Requester, name: string) {
    this.#swarm = swarm;
    this.name = name;
  }

  get(options: CallOptions = {}): Promise<LocalVolume> {
    return this.#call('volume.get', { signal: options.signal, id: this.name });
  }

  /** Moves the volume to a node and waits for completion. Rejects if the move fails. */
  async move(
    node: string,
    options: OptionsOf<'volume.move', 'id' | 'node' | 'to'> = {},
  ): Promise<void> {
    const { ID } = await this.#call('volume.move', { ...options, id: this.name, node });
    await this.#follow(ID, options);
  }

  /** Restores a backup and waits until the data is in place. */
  async restore(options: RestoreOptions = {}): Promise<void> {
    const { ID } = await this.#call('volume.restore', { ...options, id: this.name });
    await this.#follow(ID, options);
  }

  /** Creates or updates the backup job and returns its ID. Without `schedule`, a backup also runs immediately. */
  async backup(options: BackupOptions = {}): Promise<string> {
    return (await this.#call('volume.backup', { ...options, id: this.name })).ID;
  }

  /** Tests the latest backup in a scratch volume, and resolves with the result. Rejects if the test fails. */
  async verify(
    options: OptionsOf<'volume.verify'> = {},
  ): Promise<NonNullable<LocalVolume['LastVerification']>> {
    const { ID } = await this.#call('volume.verify', { ...options, id: this.name });
    for (const volumes = poll(() => this.get(options), pollMs, options.signal); ;) {
      const result = passedVerification((await volumes.next()).value, ID);
      if (result !== undefined) return result;
    }
  }

  /** Lists the backups in the volume's repository, the oldest first. */
  snapshots(options: OptionsOf<'volume.snapshots'> = {}): Promise<readonly VolumeSnapshot[]> {
    return this.#call('volume.snapshots', { ...options, id: this.name });
  }

  /** Cancels the volume's transfer or verification, or the present run of its backup. */
  async cancel(options: CallOptions = {}): Promise<void> {
    await this.#call('volume.cancel', { signal: options.signal, id: this.name });
  }

  /** Makes tasks use this node's copy of the volume. If the node has several, the option `copy` selects one by its `Volume` field. */
  async adopt(
    node: string,
    options: OptionsOf<'volume.adopt', 'id' | 'node' | 'to'> = {},
  ): Promise<void> {
    const { ID } = await this.#call('volume.adopt', { ...options, id: this.name, node });
    // The response has the volume's own name if the change is already complete, and otherwise the ID of a transfer to wait for.
    if (ID !== recordNameOf(this.name)) await this.#follow(ID, options);
  }

  /** Lets the volume's services start on an empty volume, without the present data. This is destructive. */
  async release(options: OptionsOf<'volume.release'> = {}): Promise<void> {
    await this.#call('volume.release', { ...options, id: this.name });
  }

  /** Deletes the volume's leftover copies. */
  async prune(options: OptionsOf<'volume.prune'> = {}): Promise<void> {
    await this.#call('volume.prune', { ...options, id: this.name });
  }

  #call<Name extends BusOperation>(
    name: Name,
    request: RequestOf<Name> & CallOptions,
  ): Promise<ResponseOf<Name>> {
    return callOf(this.#swarm, request)(name, request);
  }

  /** Polls the volume until the transfer has ended. Rejects if the transfer has failed. */
  async #follow(transferId: string, options: CallOptions): Promise<void> {
    for await (const volume of poll(() => this.get(options), pollMs, options.signal))
      if (hasTransferEnded(volume, transferId)) return;
  }
}
