// Preloaded into a natswarm program, so that one start does the work of a hundred.
//
//   COMMANDS_FILE  receives the definitions of all commands, in place of `--help` for each
//   RUNS           `[{cwd, tmpDir}]`: the command runs once for each, and its error output goes to `tmpDir/stderr`
import { EventEmitter } from 'node:events';
import { appendFileSync, writeFileSync } from 'node:fs';

// commander's commands are emitters
const emitters = [];
const { init } = EventEmitter;
EventEmitter.init = function (...args) {
  emitters.push(this);
  return init.apply(this, args);
};

const rootCommand = () => emitters.findLast((one) => one.commands?.length > 0 && !one.parent);
const withDescendants = (command) => [command, ...command.commands.flatMap(withDescendants)];

const pathOf = (command) => (command.parent ? `${pathOf(command.parent)} ${command.name()}` : 'natswarm');

function optionFacts({ long, short, required, optional, variadic, mandatory, envVar, argChoices = [], defaultValue }) {
  // a time changes with each run
  const hasDefault = defaultValue !== undefined && !/^(\[\]|"\d{4}-.*Z")$/.test(JSON.stringify(defaultValue));
  return [
    `${long}${required ? ' VALUE' : optional ? ' [VALUE]' : ''}${variadic ? '...' : ''}`,
    short && `${long} short ${short}`,
    envVar && `${long} env ${envVar}`,
    hasDefault && `${long} default ${JSON.stringify(defaultValue)}`,
    mandatory && `requires ${long}`,
    ...argChoices.map((choice) => `${long} takes ${choice}`),
  ];
}

const factsOf = (command) => [
  ...command.aliases().map((alias) => `alias ${alias}`),
  ...command.registeredArguments.flatMap(({ required, variadic }, i) => [
    `argument ${i + 1}${variadic ? '...' : ''}`,
    required && `requires argument ${i + 1}`,
  ]),
  ...command.options.flatMap(optionFacts),
];

const { COMMANDS_FILE, RUNS } = process.env;

if (COMMANDS_FILE)
  process.on('exit', () => {
    const entries = withDescendants(rootCommand()).map((command) => [`command ${pathOf(command)}`, factsOf(command).filter(Boolean)]);
    writeFileSync(COMMANDS_FILE, JSON.stringify(Object.fromEntries(entries)));
  });

if (RUNS) {
  const runs = JSON.parse(RUNS);
  const enterNext = () => {
    const { cwd, tmpDir } = runs.pop();
    process.chdir(cwd);
    process.env.TMPDIR = tmpDir;
    process.stderr.write = (text) => appendFileSync(`${tmpDir}/stderr`, text);
  };
  const exit = process.exit.bind(process);
  process.exit = () => {
    if (runs.length === 0) exit();
    enterNext();
    void rootCommand().parseAsync();
  };
  process.setMaxListeners(0);
  enterNext();
}
