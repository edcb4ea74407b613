import { isIPv6 } from 'node:net';
import type { EngineError } from '../actors/agent/ports/executor.ts';
import { standInId } from '../domain/orchestration/network/stand-in.ts';
import { changesFrom, type EntryChanges, Ledger } from './tables/ledger.ts';
import type { DeviceNames } from './links/names.ts';
import type { Machine } from './ports.ts';
import type { Problems } from './problems.ts';
import type { Table } from './tables/tables.ts';
import { gatewayOf } from './tables/row-settings.ts';

/** What the parts of the netplane share. */
export interface PlaneParts {
  /** ID of this node. */
  readonly self: string;
  readonly names: DeviceNames;
  readonly machine: Machine;
  readonly problems: Problems;
  /** The subnets that are or should be here, by ID. */
  readonly presences: ReadonlyMap<string, Presence>;
  /** Whether an earlier daemon may have left devices and rules. After a restart of the machine only the engine can have something. */
  readonly hadNetworks: boolean;
  /** Whether DNS queries go to sockets that systemd holds. */
  readonly hasHeldDns?: boolean;
}

/** A subnet of one of the cluster's networks on this machine, from its first use until the last container has left it. */
export class Presence {
  readonly id: string;
  readonly table: Table;
  /** Position of the subnet among those of the network. */
  readonly subnet: number;
  /** The desired peers of its VXLAN device. */
  readonly peers = new Ledger();
  /** The kernel's index of the subnet's VXLAN device; undefined while the network is incomplete. */
  device: number | undefined;
  /** The largest packet of its containers, bytes. */
  mtu = 0;
  /** Whether that device uses IPv6, and so reaches only nodes with such addresses. */
  isOverIpv6 = false;
  /** Whether the engine's network has IPv6, which an engine may be set to give to every network. */
  hasIpv6 = false;
  /** Why the network is incomplete on this machine. */
  problem: EngineError | undefined;
  /** Why an encrypted network has no WireGuard tunnel. Only the HTTPS proxy may join it then, because it also serves other sites. */
  unsealed: EngineError | undefined;
  /** Whether its VXLAN device sends through the tunnel; undefined without that device. */
  isSealed: boolean | undefined;
  /** The name of the engine's network for this subnet, or '' until that exists. */
  name = '';
  /** Ports of its containers here that the engine publishes, `ADDRESS . PROTOCOL . PORT`. */
  published: readonly string[] = [];
  /** Address of its name server. */
  dns: string | undefined;
  /** Index of the VXLAN device to which the last `takePeerChanges` was applied successfully. */
  #syncedDevice: number | undefined;
  /** Index of a device that has no peers yet. */
  #created: number | undefined;

  constructor(table: Table, subnet = 0) {
    this.id = standInId(table.id, subnet);
    this.table = table;
    this.subnet = subnet;
  }

  /** Reports whether the device's peers are known without reading them. */
  get isKnown(): boolean {
    return this.device === this.#syncedDevice || this.device === this.#created;
  }

  /** Notes that the VXLAN device was just created, and so has no peers yet. */
  noteCreated(): void {
    this.#created = this.device;
  }

  /** Notes that other programs may have changed the device's peers. */
  invalidate(): void {
    this.#created = undefined;
    this.#syncedDevice = undefined;
  }

  /**
   * Returns the pending peer changes for the device, and clears them. The device's peers count as unknown until the caller has applied
   * the changes and called `done`.
   * @param found the device's actual peers; needed only if `isKnown` is false
   */
  takePeerChanges(found: ReadonlyMap<string, string> = new Map()): {
    readonly changes: EntryChanges;
    readonly done: () => void;
  } {
    const { device } = this;
    const changes =
      this.#syncedDevice === device ? this.peers.take() : changesFrom(found, this.peers.takeAll());
    this.invalidate();
    return {
      changes: reachable(changes, this.isOverIpv6),
      done: () => (this.#syncedDevice = device),
    };
  }
}

/** Omits nodes with addresses of the other family: the device would reject the whole batch. */
function reachable(changes: EntryChanges, isOverIpv6: boolean): EntryChanges {
  const ifSameFamily = (value: string | undefined): string | undefined =>
    value !== undefined && isIPv6(value) === isOverIpv6 ? value : undefined;
  return new Map(
    [...changes].flatMap(([name, { was, now }]) => {
      if (!name.startsWith('fdb ')) return [[name, { was, now }]];
      const change = { was: ifSameFamily(was), now: ifSameFamily(now) };
      return change.was === change.now ? [] : [[name, change]];
    }),
  );
}

/** Reports whether this node needs the network, because it has tasks on it or must publish ports. */
export function isNeeded(table: Table, self: string): boolean {
  const { network } = table;
  if (table.isForgotten || network === undefined) return false;
  if (gatewayOf(table, self) === undefined) return false;
  return (
    table.tasksOf({ kind: 'node', id: self }).length > 0 ||
    (network.isIngress && !table.hasNo('service'))
  );
}

/** Reports whether the subnet's VXLAN device dates from before encryption was turned on or off. */
export const isSwitching = ({ table, isSealed }: Presence): boolean =>
  isSealed !== undefined && isSealed !== table.network?.isEncrypted;
