import { Manager } from '../../../actors/manager/manager.ts';
import type { NodeIdentity } from '../../../actors/node/identity.ts';
import type {
  ManagerClient,
  ManagerFiles,
  ManagerLinks,
  ManagerPorts,
  OwnServer,
} from '../../../actors/node/manager/ports.ts';
import type { Checkpoint } from '../../../bus/ports.ts';
import { newestLevel } from '../../../domain/store/format/levels.ts';
import type { Registry } from '../../../supervisors/registry.ts';
import type { Report } from '../../../lib/report.ts';
import { guardLog } from '../world/guards.ts';
import { certificateTools, pinOf, simulatedCa } from '../world/pki.ts';
import { SimProcess } from '../../../simulation/process.ts';
import { logGroup } from './group.ts';
import type { Machine } from './machine.ts';

/** As a daemon's, but for the state, which is small here, ms. */
const limitMs = { offer: 3_000, enroll: 20_000, checkpoint: 5_000 } as const;
/** A journal that was not synced is on the disk after this time at the latest, ms. */
const writeBackMs = 5_000;
const plenty = { free: 1e12, size: 1e12 } as const;

/** What the parts of a manager need of this machine. */
export function managerPorts(
  machine: Machine,
  registry: Registry,
  reportOf: (part: string) => Report,
): ManagerPorts {
  const { world, host, process, random } = machine;
  return {
    files: managerFiles(machine),
    client: managerClient(machine),
    renewExpiredCertificate: () => Promise.resolve(),
    startServer: (identity) => startServer(machine, identity),
    connect: (identity, _, scope) => connect(machine, identity, scope),
    openManager: (options) => Manager.open(options),
    openAccess: () =>
      Promise.resolve({
        serve: (manager) => {
          host.manage(manager as Manager);
          return () => {
            if (process.alive) host.manage(undefined);
          };
        },
        close: () => Promise.resolve(),
      }),
    certificateTools: () => certificateTools,
    listen: (handler) => {
      host.listen(handler);
      const close = async (): Promise<void> => {
        if (process.alive) host.listen(undefined);
      };
      return Promise.resolve({ close });
    },
    announcement: () => ({ ...host.told, featureLevel: newestLevel }),
    leading: () => ({
      newJoinToken: (role) => `SWMTKN-1-${role}-${random.id()}`,
      newUnlockKey: () => `SWMKEY-1-${random.id()}`,
      ca: { tools: simulatedCa(random), queryExternalCa: () => Promise.resolve('failed') },
    }),
    probeWrite: () => Promise.resolve(),
    space: () => Promise.resolve(plenty),
    dirs: { state: 'state', stores: 'stores' },
    featureLevel: newestLevel,
    clock: process.clock,
    wallNow: () => world.wallNow(),
    random: () => random.next(),
    newId: () => random.id(),
    newStartId: () => random.int(0, 2 ** 32).toString(16),
    registry,
    reportOf,
  };
}

/** nats-server of this machine. */
async function startServer(machine: Machine, { generation }: NodeIdentity): Promise<OwnServer> {
  const { host, process } = machine;
  await process.guard(Promise.resolve());
  const removed = host.serve(generation);
  const never = new Promise<never>(() => undefined);
  return {
    exited: never,
    storeLost: never,
    removed: process.guard(removed),
    stop: () => {
      if (process.alive) host.stopServing();
      return Promise.resolve();
    },
  };
}

async function connect(
  machine: Machine,
  { generation }: NodeIdentity,
  scope: AbortSignal,
): Promise<ManagerLinks> {
  const { world, host, process } = machine;
  await machine.until(() => host.generation === generation, scope);
  const bus = world.network.connect(process, [host.id]);
  return {
    bus,
    // there is none before the generation has come about
    get log() {
      return guardLog(world.logFor(host, generation), process);
    },
    group: logGroup(world, host, generation),
    ready: (limit) => machine.until(() => world.hasQuorum(generation), limit),
    create: (first) => {
      if (!world.hasQuorum(generation)) return Promise.reject(new Error('no quorum'));
      machine.step(`create ${generation}`, () => world.createLog(generation, first));
      return process.guard(Promise.resolve());
    },
    limit: () => undefined,
    cutOff: () => Promise.resolve(0),
    close: () => bus.close(),
  };
}

function managerFiles(machine: Machine): ManagerFiles {
  const { world, host, process } = machine;
  const { disk } = host;
  const forget = (what: string, run: () => void): void =>
    machine.step(what, () => {
      run();
      world.changed();
    });
  return {
    starts: {
      readStartFile: () => machine.files.starts,
      writeStartFile: async (starts) => {
        machine.write({ starts });
        await process.guard(Promise.resolve());
      },
      hasStore: (generation) => (disk.stores.get(generation)?.incarnation ?? 0) > 0,
      readFromStore: (generation) => Promise.resolve(disk.stores.get(generation)?.start),
      writeInStore: async (generation, start) => {
        if (process.alive) disk.storeOf(generation).start = start;
        await process.guard(Promise.resolve());
      },
    },
    seen: {
      read: () => machine.files.seen,
      write: async (seen) => {
        machine.write({ seen });
        await process.guard(Promise.resolve());
      },
    },
    managers: () => machine.files.managers,
    peers: () => machine.files.peers,
    writePeers: (peers) => {
      if (JSON.stringify(peers) === JSON.stringify(machine.files.peers)) return;
      machine.write({ peers });
      world.changed();
    },
    acceptKey: () => false,
    roots: () => machine.files.roots,
    pin: () => pinOf(machine.files.certificate?.key ?? ''),
    isRenewing: () => machine.files.pendingKey !== undefined,
    applyLock: (lock) => machine.applyLock(lock),
    takeBusIssuer: () => machine.step('keys', () => undefined),
    journal: (generation) => disk.journal(generation).open(process),
    beginGeneration: (generation, checkpoint) => beginGeneration(machine, generation, checkpoint),
    beginJournal: (generation, checkpoint) =>
      process.guard(disk.beginJournal(generation, process, checkpoint)),
    keepOnly: (generation) =>
      forget(`keep ${generation}`, () => disk.forget((other) => other !== generation)),
    forgetStore: (generation) =>
      forget(`forget store ${generation}`, () => void disk.stores.delete(generation)),
    archive: (generation, isWhole) => {
      forget(`set aside ${generation}`, () =>
        disk.forget((other) => other === generation, isWhole ? 'all' : 'journal'),
      );
      return 'aside';
    },
  };
}

function beginGeneration(
  machine: Machine,
  generation: number,
  checkpoint: Checkpoint,
): Promise<void> {
  const { world, host, process } = machine;
  const { disk } = host;
  const begin = async (): Promise<void> => {
    disk.stores.delete(generation);
    const { unsynced } = world.options;
    // without sync it is all in the page cache at once, whose process may end, but whose machine must not
    const writer = unsynced === true ? new SimProcess(world.clock) : process;
    const written = disk.beginJournal(generation, writer, checkpoint);
    if (unsynced !== true) return written;
    disk.noteUnsynced(generation);
    world.clock.setTimeout(() => disk.synced(generation), writeBackMs);
    await written;
  };
  const begun = new Promise<void>((resolve) =>
    machine.step(`begin ${generation}`, () => resolve(begin())),
  );
  return process.guard(begun);
}

function managerClient(machine: Machine): ManagerClient {
  const { unguarded } = machine.world.options;
  return {
    offer: (addr, scope) =>
      machine.ask('seat', limitMs.offer, addr, scope, (other, certificate) =>
        other.offer(certificate),
      ),
    enroll: (addr, told, scope) =>
      machine.ask('enroll', limitMs.enroll, addr, scope, (other, certificate) =>
        other.enroll(certificate, told),
      ),
    checkpoint: (addr, generation, scope) =>
      machine.ask('state', limitMs.checkpoint, addr, scope, (other, certificate) =>
        other.checkpoint(certificate, generation),
      ),
    announceStart: (addr, told, scope) =>
      unguarded === true
        ? Promise.reject(new Error('nobody is asked'))
        : machine.ask('start check', limitMs.offer, addr, scope, (other, certificate) =>
            other.handleStart(certificate, told),
          ),
  };
}
