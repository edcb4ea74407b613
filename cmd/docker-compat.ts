import { type Command, Option } from 'commander';
import { defaultHost, hostFlag } from '../client/host.ts';

export const formatOption = (): Option =>
  new Option('--format <FORMAT>', 'output format').choices(['table', 'json']);

/** Adds `--context` wherever there is `--host`, and `--format` wherever there is `--json`. */
export function addDockerOptions(command: Command): void {
  command.commands.forEach(addDockerOptions);
  if (command.options.some(({ description }) => description === hostFlag[1]))
    command
      .addOption(new Option('--context <NAME>', 'Docker context to use').conflicts('host'))
      .on('option:context', (name: string) => {
        process.env['DOCKER_CONTEXT'] = name;
        // as in the docker CLI, the default context is defined by the environment
        if (name === 'default') return;
        delete process.env['DOCKER_HOST'];
        delete process.env['NATSWARM_HOST'];
      });
  if (command.options.some(({ long }) => long === '--json'))
    command
      .addOption(formatOption())
      .on('option:format', (format: string) => command.setOptionValue('json', format === 'json'));
}

/** Moves leading connection flags, where the docker CLI expects them, behind the command. */
export function commandFirst(args: readonly string[]): readonly string[] {
  let start = 0;
  for (;;) {
    const word = args[start] ?? '';
    if (/^(?:-H|--host|--context)$/.test(word)) start += 2;
    else if (/^(?:-H|--host=|--context=)/.test(word)) start += 1;
    else break;
  }
  const rest = args[start] === 'run' ? withRunSeparator(args.slice(start)) : args.slice(start);
  const end = rest.includes('--') ? rest.indexOf('--') : rest.length;
  return [...rest.slice(0, end), ...args.slice(0, start), ...rest.slice(end)];
}

/** Inserts `--` after the service of `natswarm run`, because all later options belong to the container's command. */
function withRunSeparator(args: readonly string[]): readonly string[] {
  let service = 1;
  for (let word = args[service]; word?.startsWith('-'); word = args[service]) {
    if (word === '--') return args;
    service += /^(?:-[it]*H|--host|--context|--entrypoint)$/.test(word) ? 2 : 1;
  }
  const needsSeparator = service + 1 < args.length && args[service + 1] !== '--';
  return needsSeparator ? args.toSpliced(service + 1, 0, '--') : args;
}

const dockerCommands = [
  /^stack (?!(?:rm|help|-h|--help) |$)(?:[a-z]+ )?/,
  /^(?:service|network|container|context|compose|system|plugin) (?:[a-z]+ )?/,
  /^(?:ps|exec|inspect|info|images|build|pull|push|login|stats|cp) /,
  /^node (?:demote|inspect|list|ls|promote|ps|remove|rm|update) /,
  /^swarm (?:init|join|join-token|leave|update|ca|unlock|unlock-key) /,
  /^(?:secret|config) (?:create|inspect|ls|rm) /,
  /^volume (?:create|inspect|rm) /,
  /^image (?:build|inspect|load|pull|rm|save|tag) /,
];

/** Returns an error message if the arguments are a docker CLI command, or undefined if they are not. */
export function dockerHint(args: readonly string[]): string | undefined {
  const line = `${args.join(' ')} `;
  const verb = dockerCommands.map((pattern) => pattern.exec(line)?.[0].trim()).find(Boolean);
  if (verb === undefined) return undefined;
  return `natswarm: "${verb}" is a docker command. Run:\n  docker -H ${defaultHost} ${verb}\nOmit -H if the docker CLI already connects to natswarm.`;
}
