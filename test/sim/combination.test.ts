import { expect, test } from '@jest/globals';
import { errorText, Fault } from '../../domain/common/errors.ts';
import { replicasOf } from '../../domain/orchestration/planners/sleep.ts';
import { hasWholeSweeps, isFull, range, seedsToRun } from '../support/tier.ts';
import { replicas, show } from '../unit/domain/orchestration/planners/world.ts';
import { checkEvidence } from './check/evidence.ts';
import { checkReleases } from './check/releases.ts';
import { BackupTests } from './combination/backup-tests.ts';
import { BuiltJobs } from './combination/built-jobs.ts';
import { ClosedPort } from './combination/closed-port.ts';
import { Commands } from './combination/commands.ts';
import { CrashLoops } from './combination/crash-loops.ts';
import { FullNodes } from './combination/full-nodes.ts';
import { Guarantees } from './combination/guarantees.ts';
import { ImageDatabase } from './combination/image-database.ts';
import { OneOffJobs } from './combination/one-off-jobs.ts';
import { Previews } from './combination/previews.ts';
import { ReplicatedDatabase } from './combination/replicated-database.ts';
import { ResizedServices } from './combination/resized-services.ts';
import { imageOf, Scenario } from './combination/scenario.ts';
import { ShippingKey } from './combination/shipping-key.ts';
import { shopSteps } from './combination/shop-steps.ts';
import { Shutdowns } from './combination/shutdowns.ts';
import { steps } from './combination/steps.ts';
import { listedCopies, volumeCommands, volumeSteps } from './combination/volume-steps.ts';
import { Wiretap } from './combination/wiretap.ts';

/** Commands may be refused. */
async function attempt(step: () => unknown): Promise<void> {
  try {
    await step();
  } catch (error) {
    if (!(error instanceof Fault && ['FailedPrecondition', 'NotFound'].includes(error.code)))
      throw error;
  }
}

/** The features that only some seeds have. */
interface Extras {
  readonly jobs: OneOffJobs | undefined;
  readonly commands: Commands | undefined;
  readonly wiretap: Wiretap | undefined;
  readonly built: BuiltJobs | undefined;
  readonly closedPort: ClosedPort | undefined;
  readonly database: ReplicatedDatabase | undefined;
  readonly fullNodes: FullNodes | undefined;
  readonly backupTests: BackupTests | undefined;
  readonly crashLoops: CrashLoops | undefined;
  readonly resized: ResizedServices | undefined;
  readonly imageDatabase: ImageDatabase | undefined;
  readonly key: ShippingKey | undefined;
  readonly previews: Previews | undefined;
}

async function disturb(
  scenario: Scenario,
  seed: number,
  history: string[],
  {
    jobs,
    commands,
    wiretap,
    built,
    closedPort,
    database,
    fullNodes,
    backupTests,
    crashLoops,
    resized,
    imageDatabase,
    key,
    previews,
  }: Extras,
): Promise<void> {
  const { random, world, features } = scenario;
  // a subset for each seed, so that no operation hides what another would show
  const ofShop = features.hasShop ? Object.entries(shopSteps) : [];
  const general = [...Object.entries(steps), ...ofShop, ...ofShop].filter(
    ([name]) => name === 'release' || random.chance(0.6),
  );
  const onVolumes = Object.entries(volumeSteps).filter(() => features.policy && random.chance(0.7));
  const repair = [['restoreNodes', steps.restoreNodes] as const];
  const chosen =
    onVolumes.length > 0 ? [...general, ...onVolumes, ...onVolumes, ...repair, ...repair] : general;
  const shutdowns = new Shutdowns(scenario, seed);
  for (const turn of range(0, 40)) {
    jobs?.step();
    await attempt(() => commands?.step());
    await built?.step();
    closedPort?.step();
    key?.step(history);
    await attempt(() => database?.step(history));
    await attempt(() => fullNodes?.step(history));
    await attempt(() => backupTests?.step());
    await crashLoops?.step(history);
    await attempt(() => resized?.step(history));
    await attempt(() => imageDatabase?.step(history));
    await attempt(() => previews?.step(history));
    await attempt(() => wiretap?.step());
    if (jobs) history.push(...shutdowns.step());
    if (jobs && (seed + turn) % 10 === 0)
      await attempt(
        () => scenario.shop?.deployMissingImage() && history.push('deployMissingImage'),
      );
    if (jobs && scenario.shop && (seed + turn) % 40 === 5) {
      history.push('deployAndRelabel');
      scenario.shop.deployAndRelabel(`good:${world.newId()}`);
    }
    if (jobs && scenario.shop && (seed + turn) % 40 === 25) {
      const { shop } = scenario;
      const run = (ms: number): Promise<void> => scenario.run(ms);
      if (await shop.deployBesideOutage(`good:${world.newId()}`, run))
        history.push('deployBesideOutage');
    }
    if (jobs && scenario.shop && (seed + turn) % 40 === 35) {
      history.push('breakThroughDatabase');
      await scenario.shop.breakThroughDatabase(`good:${world.newId()}`, (ms) => scenario.run(ms));
    }
    const [name, step] = random.pick(chosen);
    history.push(`${world.now / 1_000} ${name}`);
    await attempt(() => step(scenario));
    // whatever the step has begun, such as an update, a drain or a backup, is under way now
    if (random.chance(0.15)) history.push(await scenario.outages.interrupt());
    if (hasOldNodes(seed) && turn % 8 === 0) history.push(await scenario.outages.outdate());
    if (random.chance(0.9)) await scenario.run(random.pick([0, 3_000, 12_000, 30_000, 90_000]));
  }
}

/** Takes the advice that a waiting task gives. */
async function recoverVolume(scenario: Scenario, id: string): Promise<void> {
  const copies = listedCopies(scenario, id).filter(({ Available }) => Available);
  if (copies.some(({ State }) => State === 'live')) return;
  const leftover = copies.find(({ State }) => !['missing', 'partial'].includes(State));
  await attempt(() =>
    leftover ? volumeCommands.adopt(scenario, id, leftover) : volumeCommands.release(scenario, id),
  );
}

/** Whatever has happened, a good release reaches every slot once the faults are over. */
async function recover(scenario: Scenario): Promise<void> {
  const { world, features, nodeIds } = scenario;
  scenario.repairNodes();
  await scenario.run(features.policy ? 90_000 : 0);
  for (const { id } of Array.from(world.store.list('home'))) await recoverVolume(scenario, id);
  world.update('urgent', replicas(0));
  world.update('migrate', { image: 'finishing:2' });
  world.request('web', { image: 'good:last', ...(!features.isGlobal && replicas(3)) });
  const state = () => world.service('web').updateStatus?.state;
  for (const round of range(0, 60))
    if (round === 0 || state() === 'updating') await scenario.run(60_000);
  expect(state() ?? 'completed').toBe('completed');
  world.run(3_600_000);
  scenario.disks.oracle.conclude();
  await scenario.subscriber.conclude();
  const count = features.isGlobal ? nodeIds.length : replicasOf(world.service('web'));
  const running = world.tasks('web').filter(({ status }) => status.state === 'running');
  expect(running.map(imageOf)).toEqual(Array(count).fill('good:last'));
}

/** Each of these has found a bug, in natswarm or in an oracle. */
const regressions = [
  16,
  1_066,
  1_986,
  5_052,
  5_363,
  ...(isFull
    ? [
        5_415, 5_571, 5_857, 5_865, 5_929, 6_186, 6_277, 6_446, 6_723, 7_176, 900_252, 1_000_619,
        1_002_299, 1_180_729, 1_180_864, 15_274_815, 15_275_355, 15_275_710, 15_276_051, 15_276_155,
        15_276_929, 15_277_648, 15_277_812, 37_360_090, 90_596_363, 143_640_859, 469_778_868,
        494_770_960, 500_546_472, 500_546_486, 699_618_642, 889_532_891, 1_020_201_342,
        1_041_241_147, 1_044_221_851, 1_044_221_883, 1_044_221_976, 1_044_222_930, 1_044_223_835,
      ]
    : []),
];

/** Clusters of two, three and five members. */
const withDatabase = [43, 59, 75, ...(hasWholeSweeps ? range(91, 250, 16) : [])];

const hasFullNodes = (seed: number): boolean => [4, 21].includes(seed % 32);

const hasCrashLoops = (seed: number): boolean => seed % 8 === 2 && !regressions.includes(seed);

const hasShippingKey = (seed: number): boolean => seed % 4 === 2 && !regressions.includes(seed);

const hasCommands = (seed: number): boolean => seed % 8 === 5 && !regressions.includes(seed);

const hasOldNodes = (seed: number): boolean => seed % 8 === 6 && !regressions.includes(seed);

const hasResizedServices = (seed: number): boolean =>
  seed % 4 === 0 && !hasFullNodes(seed) && !regressions.includes(seed);

const hasImageDatabase = (seed: number): boolean =>
  seed % 3 === 1 && !hasFullNodes(seed) && !regressions.includes(seed);

const hasPreviews = (seed: number): boolean =>
  seed % 5 === 3 && !hasFullNodes(seed) && !regressions.includes(seed);

const hasBackupTests = (seed: number, { features }: Scenario): boolean =>
  seed % 8 === 1 && features.policy !== '' && !regressions.includes(seed);

/** The features that a seed does not draw. Those in `regressions` keep the labels with which they have found bugs. */
function givenFor(seed: number, hasDatabase: boolean): Partial<Scenario['features']> {
  if (hasDatabase || hasFullNodes(seed)) return { isGlobal: false, policy: 'pinned' };
  const isUnlabelled = [1, 2].includes(seed % 7) && !regressions.includes(seed);
  return isUnlabelled ? { isGlobal: false, policy: 'default' } : {};
}

test.each(
  seedsToRun([
    ...regressions,
    4,
    9,
    10,
    13,
    14,
    38,
    63,
    88,
    ...(isFull
      ? [
          8, 20, 56, 1_000_262, 402_535_403, 476_580_150, 476_580_283, 412_000_040, 412_000_261,
          733_379_060, 733_379_064, 733_379_093, 733_379_111, 733_379_204, 733_379_316, 733_379_468,
          806_269_835,
        ]
      : []),
    ...withDatabase,
    ...(hasWholeSweeps ? range(1, 26) : []),
  ]),
)('features and faults in combination, seed %i', async (seed) => {
  const hasDatabase = seed % 16 === 11;
  const scenario = new Scenario(seed, givenFor(seed, hasDatabase));
  const { world, features } = scenario;
  await scenario.run(10_000);
  const backupTests = hasBackupTests(seed, scenario) ? new BackupTests(scenario, seed) : undefined;
  await backupTests?.start();
  const guarantees = new Guarantees(scenario);
  // even seeds keep the histories in which they have found bugs
  const jobs = seed % 2 === 1 ? new OneOffJobs(world, seed) : undefined;
  const commands = hasCommands(seed) ? new Commands(world, seed) : undefined;
  const wiretap = jobs && new Wiretap(world, seed);
  const built = seed % 8 === 7 ? new BuiltJobs(world, seed) : undefined;
  const closedPort = seed % 4 === 1 ? new ClosedPort(scenario, seed) : undefined;
  const database = hasDatabase ? new ReplicatedDatabase(scenario, seed) : undefined;
  const fullNodes = hasFullNodes(seed) ? new FullNodes(scenario, seed) : undefined;
  const crashLoops = hasCrashLoops(seed) ? new CrashLoops(scenario, seed) : undefined;
  const resized = hasResizedServices(seed) ? new ResizedServices(scenario, seed) : undefined;
  const imageDatabase = hasImageDatabase(seed) ? new ImageDatabase(scenario, seed) : undefined;
  const key = hasShippingKey(seed) ? new ShippingKey(scenario, seed) : undefined;
  const previews = hasPreviews(seed) ? new Previews(scenario, seed) : undefined;
  world.onApplied = (applied) => {
    key?.observe(applied);
    checkEvidence({ applied, store: world.store });
    backupTests?.observe(applied);
    fullNodes?.observe(applied);
    resized?.observe(applied);
    database?.observe(applied);
    closedPort?.observe(applied);
    built?.observe(applied);
    wiretap?.observe(applied);
    jobs?.observe(applied);
    commands?.observe(applied);
    scenario.observe(applied);
    guarantees.check(applied);
    checkReleases({ applied, store: world.store });
  };
  const history: string[] = [];
  try {
    const extras = { jobs, wiretap, built, closedPort, database, fullNodes, imageDatabase };
    await disturb(scenario, seed, history, {
      ...extras,
      backupTests,
      crashLoops,
      resized,
      commands,
      key,
      previews,
    });
    await recover(scenario);
    await imageDatabase?.conclude();
    await previews?.conclude();
    crashLoops?.conclude();
    fullNodes?.conclude();
    jobs?.conclude();
    commands?.conclude();
    await built?.conclude();
    await database?.conclude();
    await key?.conclude();
  } catch (error) {
    const { updateStatus, updateProgress, spec } = world.service('web');
    const state = JSON.stringify({
      now: world.now,
      ...features,
      ...spec.UpdateConfig,
      updateStatus,
      updateProgress,
    });
    const tasks = show(world.tasks('web').filter(({ desired }) => desired !== 'shutdown'));
    throw new Error([errorText(error), state, history.join(', '), tasks.join(', ')].join('\n'), {
      cause: error,
    });
  }
});

test('the tasks of a node that is removed within its grace period are reported as lost', async () => {
  const scenario = new Scenario(1, { isGlobal: true, autoscales: false, policy: '' });
  await scenario.run(10_000);
  scenario.world.lose('n1');
  scenario.destroy('n2');
  expect(scenario.world.store.node('n2')?.heldUntil).toBeGreaterThan(scenario.world.now);
  scenario.repairNodes();
  await scenario.subscriber.conclude();
});
