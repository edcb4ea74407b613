// Preloaded into a natswarm program: prints the definitions of its commands when it exits, in place of a hundred runs of `--help`.
import { EventEmitter } from 'node:events';
import { writeFileSync } from 'node:fs';

// commander's commands are emitters
const emitters = [];
const { init } = EventEmitter;
EventEmitter.init = function (...args) {
  emitters.push(this);
  return init.apply(this, args);
};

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

process.on('exit', () => {
  const commands = emitters.filter((one) => 'registeredArguments' in one && one.name() !== 'help');
  const entries = commands.map((command) => [`command ${pathOf(command)}`, factsOf(command).filter(Boolean)]);
  writeFileSync(process.env.COMMANDS_FILE, JSON.stringify(Object.fromEntries(entries)));
});
