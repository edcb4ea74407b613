// The guides: their length and form, and the options that they use. Also what the README repeats from other pages.

import { expect, test } from '@jest/globals';
import type { Command } from 'commander';
import { relative } from 'node:path';
import { addCommands, program } from '../../cmd/program.ts';
import { requirements } from '../../domain/common/requirements.ts';
import { guides, matchesOf } from '../support/documents.ts';
import { programs } from '../support/page-examples.ts';
import { readProjectFile } from '../support/project-files.ts';

addCommands();

test('all guides together, with the tutorial, have fewer than 15,000 words', () => {
  expect(guides).toEqual(expect.arrayContaining(['docs/tutorial.md', 'docs/guides/roll-back.md']));
  const words = guides.flatMap((page) => readProjectFile(page).match(/\S+/g) ?? []);
  expect(words.length).toBeLessThan(15_000);
});

test.each(guides)('%s is in the index, and shows the output of a command', (page) => {
  expect(readProjectFile('docs/README.md')).toContain(`](${relative('docs', page)})`);
  expect(programs(page, 'console').join('')).toMatch(/^[^$…\n]/m);
});

test.each(guides.filter((page) => page !== 'docs/tutorial.md'))(
  '%s says what to do if the task fails',
  (page) => expect(readProjectFile(page)).toContain('\n## If it fails\n'),
);

test('the CI guide’s workflow installs the Node.js that natswarm needs', () => {
  const workflow = programs('docs/guides/deploy-from-ci.md', 'yaml').join('');
  expect(matchesOf(workflow, /node-version: (\S+)/g)).toEqual([requirements.node.oldest]);
});

/** Whether the subcommand that the words name exists, and has all of their options. */
function isValid(command: Command, words: readonly string[]): boolean {
  const [first, ...rest] = words;
  if (command.commands.length > 0) {
    const subcommand = command.commands.find((one) => one.name() === first);
    return subcommand !== undefined && isValid(subcommand, rest);
  }
  const flags = words.filter((word) => word.startsWith('--'));
  return flags.every((flag) => command.options.some(({ long }) => long === flag));
}

test.each(guides)('%s uses only subcommands and options that exist', (page) => {
  const lines = matchesOf(readProjectFile(page), /(?:`|^ {4}|^\$ |\| )natswarm ([^`\n]+)/gm);
  expect(lines.filter((line) => !isValid(program, line.split(' ')))).toEqual([]);
});

test('the guide’s controller is the README’s, which pages.test.ts runs', () => {
  expect(programs('docs/guides/write-controller.md', 'js')).toEqual(programs('README.md', 'js'));
});

test('the guide’s job is the example’s, which run-jobs.test.ts runs', () => {
  expect(programs('docs/guides/run-jobs.md', 'js')).toEqual([
    readProjectFile('deploy/examples/jobs/render.js'),
  ]);
  expect(programs('docs/guides/run-jobs.md', 'yaml')).toEqual([
    readProjectFile('deploy/examples/jobs/compose.yaml'),
  ]);
});

test('the README quotes ratios from the comparison in docs/performance.md', () => {
  const ratios = matchesOf(readProjectFile('README.md'), /([\d.]+)×/g);
  const measured = matchesOf(
    readProjectFile('docs/performance.md'),
    /\| ([\d.]+) \| [\d.]+–[\d.]+ \|$/gm,
  );
  expect(ratios).not.toEqual([]);
  expect(measured).toEqual(expect.arrayContaining([...ratios]));
});

test.each([
  ['README.md', 'js'],
  ['sdk/README.md', 'ts'],
])('the controller of %s consumes every kind of failure', (page, language) => {
  for (const action of ['failed', 'rejected', 'lost'])
    expect(programs(page, language)[0]).toContain(`'natswarm.task.${action}'`);
});
