// `npm run search`: runs simulations with consecutive seeds until one fails or the time is up. See `seedsToRun` in test/support/tier.ts.
// With --against, it lists where users are worse off than on an earlier release instead. See test/sim/differential/.

import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { Argument, InvalidArgumentError, program } from 'commander';
import { searchAgainst } from './differential/launch.mjs';

const folders = { combination: 'sim', cluster: 'sim', consumers: 'sim', 'backup-property': 'integration' };
/** Enough to make the start of jest negligible, and few enough to end soon after the budget. */
const batchSize = 10;

/** @type {(pattern: RegExp, expected: string) => (text: string) => number} */
const number = (pattern, expected) => (text) => {
  if (!pattern.test(text)) throw new InvalidArgumentError(`Expected ${expected}.`);
  return Number(text);
};

/** @type {(text: string) => import('./differential/scenario.ts').Scenario} */
function scenario(text) {
  try {
    const parsed = JSON.parse(text);
    if (parsed.memoryGib && parsed.stack && parsed.steps) return parsed;
  } catch {
    // The message below says more than that of the parser.
  }
  throw new InvalidArgumentError('Expected a scenario in JSON, as the search prints it.');
}

program
  .name('npm run search --')
  .addArgument(new Argument('[simulation...]', 'what to run').choices(Object.keys(folders)).default(['combination']))
  .option('--minutes <minutes>', 'start no further batch of seeds after this time', number(/^\d+(?:\.\d+)?$/, 'a number of 0 or more'), 10)
  .option('--from <seed>', 'the first seed (default: random)', number(/^\d{1,10}$/, 'a whole number'))
  .option('--seeds <count>', 'the maximum number of seeds', number(/^[1-9]\d*$/, 'a positive whole number'))
  .option('--sweeps', 'instead, run every case of the sweeps that the test tiers only sample')
  .option('--against <ref...>', 'compare with these commits, and list where users are worse off')
  .option('--candidate <ref>', 'with --against: test this commit instead of the working tree')
  .option('--reseed', 'with --against: give the two sides different internal seeds, to measure noise')
  .option('--replay <json>', 'with --against: play this scenario, and print what each side shows', scenario)
  .parse();
if (program.opts().sweeps) await import('./sweeps.mjs');
const { minutes, from = randomInt(2 ** 30), seeds = Infinity, ...comparison } = program.opts();
if (comparison.against) {
  await searchAgainst({ minutes, from, seeds, ...comparison }).catch((error) => program.error(error.message));
  process.exit();
}
if (Object.keys(comparison).length > 0) program.error(`--${Object.keys(comparison)[0]} needs --against REF.`);
const [names] = program.processedArgs;
const files = names.map((name) => `test/${folders[name]}/${name}.test.ts`);
const command = `npm run search -- ${names.join(' ')} --from`;

let next = from;
do {
  const batch = Array.from({ length: Math.min(batchSize, from + seeds - next) }, (_, n) => next + n);
  const args = ['--maxWorkers=100%', `--testNamePattern=, seed (${batch.join('|')})$`, '--runTestsByPath', ...files];
  const env = { ...process.env, NATSWARM_TEST_SEEDS: batch.join() };
  const { status } = spawnSync('node_modules/.bin/jest', args, { env, stdio: 'inherit' });
  if (status !== 0) program.error(`The seeds ${next} to ${batch.at(-1)} did not all pass. To repeat one: ${command} SEED --seeds 1`);
  next += batch.length;
  process.stdout.write(`The seeds ${from} to ${next - 1} have passed. To continue: ${command} ${next}\n`);
} while (next < from + seeds && performance.now() < minutes * 60_000);
