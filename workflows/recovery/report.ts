import { bytes } from '../../dashboard/model/words.ts';
import type { ApiDomain } from '../../domain/model/api-domain.ts';
import type { LocalVolume } from '../../domain/interface/operations/local-volume.ts';
import { isJob } from '../../domain/model/mode.ts';
import type { RestoreVolume, SwarmRestore } from '../../domain/model/swarm-restore.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { untrackedData } from '../../domain/volumes/recovery/uncovered.ts';
import { drillRefusal } from '../../domain/orchestration/scheduler/drill.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { counted } from '../../domain/common/words.ts';
import { volumeDisplayName } from '../../domain/orchestration/volume-placement/directories.ts';
import { sizeText, summaryText } from '../../domain/orchestration/volume-placement/overwrite.ts';
import { columns, section } from '../../lib/columns.ts';
import type { Server } from '../node/server.ts';
import type { Prepared } from './prepare.ts';
import type { PresentData } from './present-data.ts';
import type { SavedState } from './read-backups.ts';
import { isLost } from './restore-data.ts';
import type { ServiceState } from './services.ts';
import type { TunnelProblem } from '../../domain/model/tunnel.ts';
import { problemLines } from '../../domain/orchestration/network/tunnel-checks.ts';

// Formats the plan and the result of `natswarm recovery restore` for the terminal.

const timeText = (at: number): string =>
  `${new Date(at).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
const text = (lines: readonly string[]): string => lines.map(printableLine).join('\n');

const volumeRow = ({ name, destination, snapshot }: RestoreVolume): readonly string[] => [
  volumeDisplayName(name),
  `as of ${timeText(snapshot?.at ?? 0)}`,
  bytes(snapshot?.bytes ?? 0),
  `on ${destination}`,
];

const unbackedDataSection = ({ store }: SavedState): readonly string[] =>
  section(
    'Not in any backup:',
    columns(untrackedData(store).map(({ name, reason }) => [name, reason])),
  );

function presentDataText(volume: RestoreVolume, present: PresentData): string {
  const { name, destination, snapshot } = volume;
  const replace = snapshot
    ? ` --overwrite replaces it with the backup (${sizeText(snapshot.bytes)}, as of ${timeText(snapshot.at)}).`
    : '';
  return `${destination} has data in volume ${name} (${summaryText(present.get(volume) ?? {})}).${replace} To keep it, run "natswarm volume adopt ${shellWord(name)} --node NODE" after the restore; its services wait until then`;
}

/** Warns of servers that lack disk space for their volumes, and of volumes that already have data. */
function warningsOf(
  { volumes }: SwarmRestore,
  servers: readonly Server[],
  present: PresentData,
): readonly string[] {
  return servers.flatMap(({ name, facts }) => {
    const assigned = volumes.filter(({ destination }) => destination === name);
    const needed = assigned.reduce((sum, { snapshot }) => sum + (snapshot?.bytes ?? 0), 0);
    const free = Number(facts.freeKiB) * 1_024;
    const warnings: string[] = [];
    if (needed > free)
      warnings.push(`${name} needs ${bytes(needed)} and has ${bytes(free)} free; see --map`);
    for (const volume of assigned)
      if (present.has(volume)) warnings.push(presentDataText(volume, present));
    return warnings;
  });
}

/** Formats the restore plan, or a single line for a resumed restore. `present` describes the volumes that already have data. */
export function planText(
  { plan, saved, isResumed }: Prepared,
  servers: readonly Server[],
  present: PresentData,
): string {
  const { asOf, isDrill, volumes } = plan;
  const roles = plan.servers.map(({ destination, isManager, replaces }) => [
    destination,
    isManager ? 'manager' : 'worker',
    replaces.length > 0 ? `replaces ${replaces.map(({ hostname }) => hostname).join(', ')}` : 'new',
  ]);
  const missing = volumes.flatMap(({ name, problem }) =>
    problem ? `${volumeDisplayName(name)}: ${problem}` : [],
  );
  const services = [...saved.store.list('service')].filter((service) => !isJob(service));
  const title = `${isDrill ? 'drill' : 'restore'} of the swarm's state as of ${timeText(asOf)}, with ${counted(services.length, 'service')}`;
  if (isResumed) return `Continuing the ${title}, and its plan\n`;
  return text([
    `The ${title}`,
    ...section('Servers:', columns(roles)),
    ...section('Images:', imageNames(saved)),
    ...section('Volumes:', columns(volumes.filter(({ snapshot }) => snapshot).map(volumeRow))),
    ...section('Volumes that cannot be restored, whose services will wait:', missing),
    ...unbackedDataSection(saved),
    ...section('Warnings:', warningsOf(plan, servers, present)),
    '',
  ]);
}

/** What a restore has achieved. `founder` is the first server, which received the swarm's state. */
export interface Result {
  readonly plan: SwarmRestore;
  /** The new address of each destination. */
  readonly addresses: ReadonlyMap<string, string>;
  readonly volumes: readonly LocalVolume[];
  readonly volumeErrors: ReadonlyMap<string, string>;
  readonly imageError: string | undefined;
  readonly services: readonly ServiceState[];
  readonly domains: readonly ApiDomain[];
  readonly tunnelProblems: readonly TunnelProblem[];
  readonly founder: Server;
  /** The backups were chosen with `--before`. */
  readonly isEarlier: boolean;
}

/** Returns the services that do not run because a drill (a rehearsal with `--drill`) refuses them. They do not count as problems. */
function refusedByDrill(
  { plan, services }: Result,
  { store }: SavedState,
): readonly ServiceState[] {
  if (!plan.isDrill) return [];
  return services.filter(({ name, problem }) => {
    if (problem === undefined) return false;
    const service = store.serviceByName(name);
    return service && drillRefusal(store, service.spec.TaskTemplate) !== undefined;
  });
}

function problemsOf(
  { plan, volumes, volumeErrors, imageError, services, tunnelProblems }: Result,
  omitted: readonly ServiceState[],
): readonly string[] {
  const lost = volumes.filter(isLost).map(({ ID, Copies }) => {
    const node = Copies.length > 1 ? ' --node NODE' : '';
    const why = volumeErrors.get(ID) ?? plan.volumes.find(({ name }) => name === ID)?.problem;
    return `volume ${volumeDisplayName(ID)}: ${why}. To start empty, run "natswarm volume release ${shellWord(volumeDisplayName(ID))}${node}"`;
  });
  const stopped = services.filter((one) => one.problem !== undefined && !omitted.includes(one));
  return [
    ...lost,
    ...(imageError ? [imageError] : []),
    ...stopped.map(({ name, problem }) => `service ${name}: ${problem}`),
    ...(tunnelProblems.length > 0 ? tunnelLines(tunnelProblems) : []),
  ];
}

const tunnelLines = (problems: readonly TunnelProblem[]): readonly string[] => [
  'overlay networks, which this swarm encrypts:',
  ...problemLines(problems),
  '  → Or run "natswarm swarm encrypt --off" to continue without encryption.',
];

function nextSteps(
  { plan, addresses, domains, founder, isEarlier }: Result,
  { store }: SavedState,
): readonly string[] {
  const address = addresses.get(founder.name);
  if (plan.isDrill)
    return [
      `This is a drill: change no DNS records. Your Docker context is unchanged; inspect the drill with "${founder.docker} service ls".`,
      ...domains
        .slice(0, 1)
        .map(({ ID }) => `Try a site with "curl --connect-to ::${address}: https://${ID}/".`),
      'The servers now hold the real data and keys. Erase them when you are done.',
    ];
  const managers = plan.servers.filter(({ isManager }) => isManager).length;
  const steps: string[] = [];
  if (store.cluster()?.unlockKey)
    steps.push(
      'Autolock is on. "docker swarm unlock-key" shows the key of the backup, which applies again.',
    );
  if (managers === 2)
    steps.push(
      'Two managers tolerate no failure. Add a third one with "natswarm node add --manager".',
    );
  if (isEarlier)
    steps.push(
      'Later backups exist, and a restore would choose them. Run "natswarm recovery backup" to make this data the latest.',
    );
  steps.push(
    'Backups continue on their schedule, and the recovery file stays valid. Do not start the old servers again.',
  );
  return steps;
}

/** Returns a table row for each lost node whose replacement has another address. */
function addressChangeRows({ plan, addresses }: Result): readonly (readonly string[])[] {
  return plan.servers.flatMap(({ destination, replaces }) => {
    const newAddress = addresses.get(destination);
    const changed = replaces.filter(({ addr }) => addr !== newAddress);
    return changed.map(({ hostname, addr }) => [
      `${addr} (${hostname})`,
      `→ ${newAddress} (${destination})`,
    ]);
  });
}

const siteRow = ({ ID, Status, Error: error, Reason }: ApiDomain): readonly string[] => [
  ID,
  Status,
  error ?? Reason ?? '',
];

const imageNames = ({ images }: SavedState): readonly string[] => [
  ...new Set(images.map(({ name }) => name)),
];

/** Formats the final report. `isComplete` is false if a volume, image, service or tunnel has a problem. */
export function resultText(
  result: Result,
  saved: SavedState,
): { readonly text: string; readonly isComplete: boolean } {
  const { plan, volumes, services, domains } = result;
  const omitted = refusedByDrill(result, saved);
  const problems = problemsOf(result, omitted);
  const isRestored = ({ name, snapshot }: RestoreVolume): boolean =>
    snapshot !== undefined && volumes.some((one) => one.ID === name && !isLost(one));
  const names = domains.length > 0 ? ` of ${domains.map(({ ID }) => ID).join(', ')}` : '';
  const running = services.filter(({ problem }) => problem === undefined).length;
  const lines = [
    `Restored the swarm as of ${timeText(plan.asOf)} on ${counted(plan.servers.length, 'server')}. ${running} of ${counted(services.length, 'service')} run.`,
    ...section('Images:', result.imageError ? [] : imageNames(saved)),
    ...section('Volumes:', columns(plan.volumes.filter(isRestored).map(volumeRow))),
    ...section('Sites:', columns(domains.map(siteRow))),
    ...section(
      'Left out of the drill:',
      omitted.map(({ name, problem }) => `${name}: ${problem}`),
    ),
    ...unbackedDataSection(saved),
    ...section(
      `Change the DNS records${names} that point to the old servers (behind NAT, use the public addresses):`,
      plan.isDrill ? [] : columns(addressChangeRows(result)),
    ),
    ...section('Not restored, or not running (the same command continues):', problems),
    '',
    ...nextSteps(result, saved),
  ];
  // In a drill, the user's Docker context still leads to the real swarm. So every suggested command gets the drill's host.
  const withDrillHost = (line: string): string =>
    line
      .replaceAll('"natswarm ', `"natswarm -H ssh://${shellWord(result.founder.name)} `)
      .replaceAll(/"docker (?!-H)/g, `"${result.founder.docker} `);
  return {
    text: text(plan.isDrill ? lines.map(withDrillHost) : lines),
    isComplete: problems.length === 0,
  };
}
