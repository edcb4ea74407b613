import { expect, test } from '@jest/globals';
import type { Command, Option } from 'commander';
import { hostFrom } from '../../../client/host.ts';
import { commandFirst, dockerHint } from '../../../cmd/docker-compat.ts';
import { examples, fullName } from '../../../cmd/help.ts';
import { addCommands, program } from '../../../cmd/program.ts';
import { generatedPage } from '../../support/project-files.ts';

addCommands();
const below = (parent: Command): readonly Command[] =>
  parent.commands.flatMap((one) => [one, ...below(one)]);
const commands = below(program);
let ran: Command | undefined;
for (const command of commands) {
  command.exitOverride().configureOutput({ writeErr: () => undefined });
  if (command.commands.length === 0) command.action(() => void (ran = command));
}

function parse(line: string): Command | undefined {
  ran = undefined;
  program.parse(commandFirst(line.split(' ')), { from: 'user' });
  return ran;
}

function notesOf(command: Command): string {
  let all = '';
  command.configureOutput({ writeOut: (text) => void (all += text) }).outputHelp();
  return all
    .slice(command.helpInformation().length)
    .trim()
    .replaceAll(/"([^"]+)"/g, '`$1`')
    .replace(/Example:\n +(.*)/, 'Example: `$1`');
}

const row = (term: string, text: string): string =>
  `| ${[term, text].map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
const table = (title: string, rows: readonly string[]): string =>
  rows.length === 0 ? '' : [row(title, 'Description'), '|---|---|', ...rows].join('\n');
const link = (command: Command): string =>
  row(
    `[\`${fullName(command)}\`](#${fullName(command).replaceAll(' ', '-')})`,
    command.description(),
  );

const optionRow = (command: Command, option: Option): string =>
  row(`\`${option.flags}\``, command.createHelp().optionDescription(option));
const optionRows = (command: Command): readonly string[] =>
  command.options.filter(({ hidden }) => !hidden).map((one) => optionRow(command, one));

const daemonRows = commands.filter((one) => one.name() === 'daemon').flatMap(optionRows);
/** The options that the page describes only once, because many commands have them. */
const commonRows = commands
  .filter((one) => fullName(one) === 'natswarm release ls')
  .flatMap(optionRows);

function optionsOf(command: Command): readonly string[] {
  const rows = optionRows(command);
  const hasDaemonOptions = daemonRows.every((one) => rows.includes(one));
  const elsewhere = hasDaemonOptions ? daemonRows : commonRows;
  return [
    table(
      'Option',
      rows.filter((one) => !elsewhere.includes(one)),
    ),
    hasDaemonOptions ? 'For the daemon’s options, see [Daemon settings](settings.md).' : '',
  ];
}

function usageOf(command: Command): string {
  const common = command.options
    .filter((one) => commonRows.includes(optionRow(command, one)))
    .map(({ long, flags }) => `[${long}=${/<(.*)>/.exec(flags)?.[1]}]`);
  const hasOwn = optionRows(command).length > common.length;
  const options = [...common, ...(hasOwn ? ['[options]'] : [])].map((one) => ` ${one}`).join('');
  return `Usage: \`${command.createHelp().commandUsage(command).replace(' [options]', options)}\``;
}

function section(command: Command): readonly string[] {
  const heading = `${command.parent === program ? '##' : '###'} ${fullName(command)}`;
  const description = `${command.description().replace(/^./, (first) => first.toUpperCase())}.`;
  // the sections of its subcommands follow, each with its own example
  if (command.commands.length > 0)
    return [heading, description, notesOf(command).replace(/\s*Example: .*/, '')];
  const described = command.registeredArguments.filter((one) => one.description !== '');
  return [
    heading,
    description,
    usageOf(command),
    table(
      'Argument',
      described.map((one) => row(`\`${one.name()}\``, one.description)),
    ),
    ...optionsOf(command),
    notesOf(command),
  ];
}

test('docs/commands.md is current; UPDATE_DOCS=1 regenerates it', () => {
  const parts = [
    '# CLI reference',
    '<!-- Generated. To update: UPDATE_DOCS=1 npx jest test/unit/cmd/help.test.ts -->',
    notesOf(program),
    ...Object.keys(examples).map((group) =>
      table(group, program.commands.filter((one) => one.helpGroup() === `${group}:`).map(link)),
    ),
    '## Common options',
    'The usage line of each command shows which of these options it accepts.',
    table('Option', commonRows),
    ...commands.flatMap(section),
    '## natswarm complete',
    'Print a completion script for `bash`, `zsh`, `fish` or `powershell`. Bash requires the `bash-completion` package.',
    'Example: `source <(natswarm complete bash)`',
  ];
  const page = `${parts.filter(Boolean).join('\n\n')}\n`;
  expect(generatedPage('docs/commands.md', page)).toBe(page);
});

test('help starts with deploy, and every command has an example that parses', () => {
  expect(program.helpInformation()).toMatch(/command\n\nDeploy:\n +deploy /);
  const covered = Object.values(examples)
    .flat()
    .map((line) => parse(line.replace(/ [<>].*/, '')));
  expect(
    commands.filter((one) => one.commands.length === 0 && !covered.includes(one)).map(fullName),
  ).toEqual([]);
});

test.each<[string, object]>([
  ['-H /a image ls', { host: '/a' }],
  ['--host=/a deploy -- shop', { host: '/a' }],
  ['top -H /a', { host: '/a' }],
  ['deploy', { build: true }],
  ['deploy --build', { build: true }],
  ['deploy --no-build', { build: false }],
  ['image ls --format json', { json: true }],
  ['audit --format table', { json: false }],
  ['tree --json', { json: true }],
  ['swarm label --format json', { format: 'json' }],
])('natswarm %s', (line, options) => {
  expect(parse(line)?.opts()).toMatchObject({ ...options });
});

test('--context overrides the environment and conflicts with --host', () => {
  process.env['DOCKER_HOST'] = process.env['NATSWARM_HOST'] = 'unix:///other';
  parse('--context nosuch top');
  expect(() => hostFrom(undefined)).toThrow('context "nosuch"');
  expect(() => parse('--context a top -H /b')).toThrow('cannot be used with');
  delete process.env['DOCKER_CONTEXT'];
});

test('docker commands, and no others, point to the docker CLI', () => {
  for (const line of ['service ls', 'ps', 'swarm init', 'stack ls', 'stack deploy'])
    expect(dockerHint(line.split(' '))).toContain(`docker -H unix:///run/natswarm.sock ${line}\n`);
  expect(commands.map(fullName).filter((name) => dockerHint(name.split(' ').slice(1)))).toEqual([]);
});
