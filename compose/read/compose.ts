// Reads Compose projects by running `docker compose config`, which merges the files, interpolates variables and prints the result as JSON.
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { composeName } from '../../domain/orchestration/images/stack-builds.ts';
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
    const isTooOld = /^v?(?:1\.|2\.(?:1?\d|2[0-5])\.)/.test(stdout);
    if (!isTooOld) return program;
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
  const configArgs = [...envFileArgs, ...projectArgs, ...printConfigArgs];
  const { code, stdout, stderr } = await run(compose, configArgs, { input });
  const messages = plainLines(stderr);
  if (code !== 0) throw new Error(plainError(messages.join('\n'), code));
  let project = JSON.parse(stdout) as ComposeProject;

  // Compose drops the secrets that only the proxy's route labels name, because it takes them for unused. A further run recovers them.
  if (routeSecretsIn(project).length > 0) {
    const read = async (...args: readonly string[]): Promise<ComposeProject | undefined> => {
      const outcome = await run(compose, [...envFileArgs, ...args], { input });
      return outcome.code === 0 ? (JSON.parse(outcome.stdout) as ComposeProject) : undefined;
    };
    let withUnusedSecrets = await read(...projectArgs, '--all-resources', ...printConfigArgs);
    if (withUnusedSecrets === undefined) {
      // Compose 2.26 prints unused secrets only without interpolation. So their raw definitions are read, and then interpolated as part of
      // a temporary project that uses them.
      const namedArgs = [...projectArgs, '--project-name', project.name ?? ''];
      const raw = await read(...namedArgs, ...printConfigArgs, '--no-interpolate');
      const secretsProject = usingRouteSecrets(project, raw?.secrets, projectDir);
      const secretsFile = join(scratchDir, 'secrets.json');
      writeFileSync(secretsFile, JSON.stringify(secretsProject));
      withUnusedSecrets = await read(...printTemporaryArgs(secretsFile, projectDir));
    }
    project = withRouteSecrets(project, { ...withUnusedSecrets?.secrets, ...project.secrets });
  }

  // Compose does not print the values of the variables that secrets and configs name in `environment`. A further run gets them.
  const variables = variablesOf(project);
  if (variables.length === 0) return { project, values: {}, projectDir, warnings: messages };
  const valuesFile = join(scratchDir, 'values.json');
  writeFileSync(valuesFile, JSON.stringify(valuesProject(variables)));
  const valuesArgs = [...envFileArgs, ...printTemporaryArgs(valuesFile, projectDir)];
  const values = valuesIn(await run(compose, valuesArgs));
  return { project, values, projectDir, warnings: messages };
}

/** Returns the arguments that print a temporary Compose file. It gets the real project's directory, and therefore the same `.env` file. */
function printTemporaryArgs(file: string, projectDir: string): readonly string[] {
  return ['--project-directory', projectDir, '--file', file, ...printConfigArgs];
}

/** Returns a dummy project that makes Compose interpolate each variable by its own rules, and fail if one is not set. */
function valuesProject(variables: readonly string[]): object {
  const texts = variables.map((one) => [one, `\${${one}?a secret or config needs it}`]);
  return { name: 'values', services: {}, 'x-values': Object.fromEntries(texts) };
}

/** Returns the variables' values from Compose's output for `valuesProject`. Throws Compose's error if it has failed. */
function valuesIn({ code, stdout, stderr }: Outcome): ReadProject['values'] {
  if (code !== 0) throw new Error(plainLines(stderr).join('\n'));
  const printed = JSON.parse(stdout) as { readonly 'x-values': ReadProject['values'] };
  return printed['x-values'];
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

/**
 * Resolves with the `name` that the files declare, or with undefined if they have none or Compose cannot read them again. Compose
 * normally replaces that name with the stack's or the directory's, and prints it as written only without interpolation and normalization.
 */
export async function declaredNameOf(
  compose: Program,
  { file = [], envFile = [], input }: ComposeOptions,
  scratchDir: string,
): Promise<string | undefined> {
  const isRereadable = (path: string): boolean =>
    path === '-' || statSync(path, { throwIfNoEntry: false })?.isFile() === true;
  if (![...file, ...envFile].every(isRereadable)) return undefined;
  const read = async (...args: readonly string[]): Promise<Readonly<Record<string, string>>> => {
    const all = [
      ...envFile.flatMap((one) => ['--env-file', one]),
      '--project-name=unused',
      ...args,
    ];
    const { code, stdout } = await run(compose, all, { input, timeoutMs: rereadTimeoutMs });
    return code === 0 ? (JSON.parse(stdout) as Record<string, string>) : {};
  };
  const fileArgs = file.flatMap((one) => ['--file', one]);
  const { name } = await read(
    ...fileArgs,
    ...printConfigArgs,
    '--no-interpolate',
    '--no-normalize',
  );
  if (!name?.includes('$')) return name;
  // That variable is the stack's name, so it says nothing about the files.
  if (name.includes('COMPOSE_PROJECT_NAME')) return undefined;
  const nameFile = join(scratchDir, 'name.json');
  writeFileSync(nameFile, JSON.stringify({ services: {}, 'x-name': name }));
  return (await read(...printTemporaryArgs(nameFile, projectDirOf(file))))['x-name'] || undefined;
}

const plainLines = (log: string): readonly string[] => log.split('\n').flatMap(plainLine);

/** Takes the message out of a line of Compose's log. */
function plainLine(line: string): readonly string[] {
  const message = / level=\w+ msg="(.*)"$/.exec(line)?.[1];
  const plain = message === undefined ? line.trim() : message.replaceAll(/\\(["\\])/g, '$1');
  return plain === '' || plain.includes('`version` is obsolete') ? [] : [plain];
}

/** Returns Compose's error message, extended with the searched directory or the offending line. */
function plainError(output: string, code: number | null): string {
  const explained = output.replace(
    'no configuration file provided: not found',
    `no compose.yaml in ${process.cwd()} or its parent directories; specify a file with --file`,
  );
  const message = explained + lineIn(output);
  return message || `docker compose config exited with code ${code}`;
}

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
function projectDirOf(files: readonly string[]): string {
  const separator = process.env['COMPOSE_PATH_SEPARATOR'] || ':';
  const first = files[0] ?? process.env['COMPOSE_FILE']?.split(separator)[0];
  if (first === '-') return process.cwd();
  if (first !== undefined) return dirname(resolve(first));
  // Without a named file, Compose searches the working directory and its parents.
  for (let dir = process.cwd(); ; dir = dirname(dir)) {
    if (usualNames.some((name) => existsSync(join(dir, name)))) return dir;
    if (dir === dirname(dir)) return process.cwd();
  }
}
