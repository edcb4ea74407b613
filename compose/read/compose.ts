import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { type Outcome, type ProcessOptions, runProcess } from '../../lib/process.ts';
import { routeSecretsIn, usingRouteSecrets, withRouteSecrets } from './route-secrets.ts';
import { type ComposeProject, variablesOf } from '../translate/stack-file.ts';

export interface ComposeOptions {
  readonly file?: readonly string[];
  readonly envFile?: readonly string[];
  readonly profile?: readonly string[];
  /** The content of the file `-`. Compose may run several times, but standard input can be read only once. */
  readonly input?: string | undefined;
}

export interface ReadProject {
  readonly project: ComposeProject;
  /** Values of the variables that secrets and configs name. */
  readonly values: Readonly<Record<string, string>>;
  readonly projectDir: string;
  readonly warnings: readonly string[];
}

/** The command that starts Docker Compose, such as `docker compose`. */
export type Program = readonly [string, ...string[]];
const programs: readonly Program[] = [['docker', 'compose'], ['docker-compose']];

const howToInstall =
  'Install docker-compose-plugin from Docker’s package repository, or save the binary from ' +
  'https://github.com/docker/compose/releases as ~/.docker/cli-plugins/docker-compose and make it executable. ' +
  'docker stack deploy and natswarm plan read stack files without it.';

/** Runs Compose with a dummy daemon address. Otherwise Compose 2 and the docker CLI contact the daemon, which may need an SSH login. */
function run(
  [program, ...subcommand]: Program,
  args: readonly string[],
  options: ProcessOptions & Pick<ComposeOptions, 'input'> = {},
): Promise<Outcome> {
  const stdin = options.input === undefined ? 'inherit' : 'pipe';
  return runProcess([program, '--host', 'unix:///dev/null', ...subcommand, ...args], {
    env: process.env,
    stdio: [stdin, 'pipe', 'pipe'],
    // As a plugin, Compose is a child of the docker CLI, and would outlive the CLI while waiting for a file. So it gets a process group.
    detached: true,
    endsAtExit: true,
    ...options,
  });
}

/** Finds Docker Compose, as a docker CLI plugin or a standalone program. Rejects versions before 2.26, which read files differently. */
export async function findCompose(): Promise<Program> {
  let found = 'which is not installed';
  for (const program of programs) {
    const { code, stdout } = await run(program, ['version', '--short']).catch(() => ({
      code: 1,
      stdout: '',
    }));
    if (code !== 0) continue;
    if (!/^v?(?:1\.|2\.(?:1?\d|2[0-5])\.)/.test(stdout)) return program;
    found = `and ${program.join(' ')} is version ${stdout.trim()}`;
  }
  throw new Error(
    `natswarm deploy reads compose files with Docker Compose 2.26 or newer, ${found}. ${howToInstall}`,
  );
}

/** Arguments that print the project. The consistency check is off, because swarm services may combine container_name and replicas. */
const printConfigArgs = ['config', '--format', 'json', '--no-consistency'];

/**
 * Reads a project with `docker compose config`. Rejects with Compose's error, which names the file and the line. Compose runs again to get
 * what its output lacks: the secrets that only proxy routes use, and the values of the variables that secrets and configs name.
 */
export async function readProject(
  compose: Program,
  { file = [], envFile = [], profile = [], input }: ComposeOptions,
  name: string | undefined,
  scratchDir: string,
): Promise<ReadProject> {
  const projectDir = projectDirOf(file);
  const envFileArgs = envFile.flatMap((one) => ['--env-file', one]);
  const projectArgs = [
    ...file.flatMap((one) => ['--file', one]),
    ...profile.flatMap((one) => ['--profile', one]),
    ...(name === undefined ? [] : ['--project-name', composeName(name)]),
  ];
  const { code, stdout, stderr } = await run(
    compose,
    [...envFileArgs, ...projectArgs, ...printConfigArgs],
    {
      input,
    },
  );
  const lines = stderr.split('\n').flatMap((line) => plainLine(line));
  if (code !== 0) throw new Error(plainError(lines.join('\n'), code));
  let project = JSON.parse(stdout) as ComposeProject;
  // Compose drops the secrets that only the proxy's route labels name, because it takes them for unused. A further run recovers them.
  if (routeSecretsIn(project).length > 0) {
    const read = async (...args: readonly string[]): Promise<ComposeProject | undefined> => {
      const outcome = await run(compose, [...envFileArgs, ...args], { input });
      return outcome.code === 0 ? (JSON.parse(outcome.stdout) as ComposeProject) : undefined;
    };
    let withUnusedSecrets = await read(...projectArgs, '--all-resources', ...printConfigArgs);
    if (withUnusedSecrets === undefined) {
      // Compose 2.26 prints unused secrets only without interpolation. So read their raw definitions, and write a temporary project that
      // uses those secrets, for Compose to interpolate.
      const named = [...projectArgs, '--project-name', project.name ?? ''];
      const raw = await read(...named, ...printConfigArgs, '--no-interpolate');
      const secretsFile = join(scratchDir, 'secrets.json');
      writeFileSync(
        secretsFile,
        JSON.stringify(usingRouteSecrets(project, raw?.secrets, projectDir)),
      );
      withUnusedSecrets = await read(
        '--project-directory',
        projectDir,
        '--file',
        secretsFile,
        ...printConfigArgs,
      );
    }
    project = withRouteSecrets(project, { ...withUnusedSecrets?.secrets, ...project.secrets });
  }
  const variables = variablesOf(project);
  if (variables.length === 0) return { project, values: {}, projectDir, warnings: lines };
  // Compose does not print the values of the variables that secrets and configs name in `environment`. To get them by Compose's own rules,
  // it is given a dummy file that interpolates each one, with the same project directory and environment files.
  const valuesFile = join(scratchDir, 'values.json');
  const texts = variables.map((one) => [one, `\${${one}?a secret or config needs it}`]);
  const valuesProject = { name: 'values', services: {}, 'x-values': Object.fromEntries(texts) };
  writeFileSync(valuesFile, JSON.stringify(valuesProject));
  const place = ['--project-directory', projectDir, '--file', valuesFile];
  const filled = await run(compose, [...envFileArgs, ...place, ...printConfigArgs]);
  if (filled.code !== 0) throw new Error(filled.stderr.split('\n').flatMap(plainLine).join('\n'));
  const { 'x-values': values } = JSON.parse(filled.stdout) as {
    readonly 'x-values': Readonly<Record<string, string>>;
  };
  return { project, values, projectDir, warnings: lines };
}

/** The timeout for reading the files a second time, ms. A named pipe may never deliver its content again. */
const rereadTimeoutMs = 10_000;

/** Lists a project's services, including those of inactive profiles. Resolves with undefined if Compose cannot read the files again. */
export async function serviceNames(
  compose: Program,
  { file = [], envFile = [], input }: ComposeOptions,
  name: string,
): Promise<readonly string[] | undefined> {
  const args = [
    ...envFile.flatMap((one) => ['--env-file', one]),
    ...file.flatMap((one) => ['--file', one]),
    `--project-name=${name}`,
    '--profile=*',
  ];
  const list = ['config', '--services', '--no-consistency'];
  const { code, stdout } = await run(compose, [...args, ...list], {
    input,
    timeoutMs: rereadTimeoutMs,
  });
  return code === 0 ? stdout.trim().split('\n') : undefined;
}

/** Converts a stack name to a valid Compose project name, which allows fewer characters. */
const composeName = (stack: string): string =>
  stack
    .toLowerCase()
    .replaceAll(/[^a-z0-9_-]/g, '-')
    .replace(/^[_-]+/, '') || 'stack';

/** Takes the message out of a line of Compose's log. */
function plainLine(line: string): readonly string[] {
  const message = / level=\w+ msg="(.*)"$/.exec(line)?.[1];
  const plain = message === undefined ? line.trim() : message.replaceAll(/\\(["\\])/g, '$1');
  return plain === '' || plain.includes('`version` is obsolete') ? [] : [plain];
}

/** Returns Compose's error message, extended with the searched directory or the offending line. */
const plainError = (output: string, code: number | null): string =>
  output.replace(
    'no configuration file provided: not found',
    `no compose.yaml in ${process.cwd()} or its parent directories; specify a file with --file`,
  ) + lineIn(output) || `docker compose config exited with code ${code}`;

/** Quotes the line that a parse error refers to, with tabs and non-breaking spaces made visible. Returns '' if there is none. */
function lineIn(output: string): string {
  const file = /failed to parse (\/.+?): /.exec(output)?.[1];
  const number = Number(/ at L(\d+)|line (\d+): (?!line)/.exec(output)?.slice(1).find(Boolean));
  const line = file && existsSync(file) && readFileSync(file, 'utf8').split('\n')[number - 1];
  if (!line) return '';
  const visible = JSON.stringify(line.trimEnd()).replaceAll('\u00a0', '\\u00a0');
  return `\nLine ${number} is ${visible}${line.includes('\t') ? ', where \\t is a tab: indent with spaces' : ''}`;
}

const usualNames = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];

/** Returns the project directory: that of the first Compose file, where Compose also reads `.env`. */
function projectDirOf([
  first = process.env['COMPOSE_FILE']?.split(process.env['COMPOSE_PATH_SEPARATOR'] || ':')[0],
]: readonly string[]): string {
  if (first === '-') return process.cwd();
  if (first !== undefined) return dirname(resolve(first));
  for (let dir = process.cwd(); ; dir = dirname(dir)) {
    if (usualNames.some((name) => existsSync(join(dir, name)))) return dir;
    if (dir === dirname(dir)) return process.cwd();
  }
}
