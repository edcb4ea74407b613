/**
 * Reads the daemon's settings. In order of precedence, they come from flags, NATSWARM_* variables, the JSON file, and defaults.
 * `addDaemonOptions` lets commander parse the flags and variables. `readConfig` then adds the file, and checks how the settings combine.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { newestLevel } from '../domain/store/format/levels.ts';
import type { Labels } from '../domain/model/spec.ts';
import { didYouMean } from '../domain/common/nearest.ts';
import { nodeLabelsFrom } from '../domain/spec/node.ts';
import { isTcp } from './api-url.ts';
import { bundledProgram } from './bundled-programs.ts';
import { readText } from './read-text.ts';
import {
  bare,
  type Config,
  collector,
  label,
  type Setting,
  settings,
  type Values,
} from './settings.ts';
import { parseJson } from '../lib/parse-json.ts';

export type { Config };

export const defaultConfigFile = '/etc/natswarm/daemon.json';

// A `Setting` is a row of the table `settings`: its `flag`, such as `state-dir <DIR>`, its parser, and its default, `fallback`.
// That example has the file key `state-dir` (`nameOf`), the variable NATSWARM_STATE_DIR (`envOf`) and commander's key `stateDir`.
const allSettings: readonly Setting[] = Object.values(settings);
const nameOf = (setting: Setting): string => setting.flag.split(' ')[0] as string;
const envOf = (setting: Setting): string =>
  `NATSWARM_${nameOf(setting).replaceAll('-', '_').toUpperCase()}`;
const optionKey = (setting: Setting): string =>
  nameOf(setting).replaceAll(/-(.)/g, (_, letter: string) => letter.toUpperCase());

const isEmptyVariable = (setting: Setting): boolean => process.env[envOf(setting)] === '';

/**
 * Returns a setting's parser for commander. `before` is the option's value so far. An empty variable is ignored, because environment files
 * often leave a variable empty to mean the default.
 */
const parserOf = (setting: Setting): ((text: string) => unknown) =>
  ((text: string, before?: never) =>
    text === '' && isEmptyVariable(setting) ? before : parseValue(setting, text, before)) as never;

/** Parses a setting's text, after `bare` has removed surrounding whitespace and quotes. */
const parseValue = (setting: Setting, text: string, before?: never): unknown =>
  setting.parse === undefined ? bare(text) : setting.parse(bare(text), before);

/** Adds `--config` and a flag for every setting to the command. Commander also reads each flag's NATSWARM_* variable. */
export function addDaemonOptions(command: Command): Command {
  command.option(
    '--config <FILE>',
    `JSON configuration file, with flag names as keys (default: ${defaultConfigFile} if present)`,
  );
  for (const setting of allSettings) {
    const short = setting === settings.hosts ? '-H, ' : '';
    const option = new Option(`${short}--${setting.flag}`, setting.help).env(envOf(setting));
    if (setting.choices !== undefined) option.choices(setting.choices);
    option.argParser(parserOf(setting));
    if (option.optional) option.preset('true');
    if (Array.isArray(setting.fallback)) {
      // commander would append the given values to the default
      if (setting.fallback.length > 0)
        option.description = `${setting.help} (default: ${setting.fallback.join(',')})`;
    } else if (setting.fallback !== undefined && setting.fallback !== '')
      option.default(setting.fallback, setting.shown);
    command.addOption(option);
  }
  return command;
}

/** Reads the parsed flags of `command` and the file, and validates all settings. Throws an Error that says what to change. */
export function readConfig(command: Command): Config {
  const file = command.opts<{ config?: string }>().config;
  const fromFile = readFile(file);
  const path = file ?? defaultConfigFile;
  const values = Object.fromEntries(
    Object.entries(settings).map(([key, row]) => [key, valueOf(row, command, fromFile, path)]),
  ) as unknown as Values;
  checkCombinations(values);
  return Object.freeze({
    ...values,
    labels: labelsFrom(values.labels),
    traceEndpoint: values.traceEndpoint || collectorIn(process.env),
    featureLevel: Number(process.env[levelVariable] ?? newestLevel),
    unknownVariables: unknownVariables(process.env),
    engineSocket: values.engineSocket.replace(/^unix:\/\//, ''),
    natsServer: values.natsServer ?? bundledProgram('nats-server'),
  });
}

/** Throws if two ports clash, or if the API or the dashboard would be open to the network without TLS. */
function checkCombinations(values: Values): void {
  if (values.busPort === values.routePort)
    throw new Error(`"bus-port" and "route-port" are both ${values.busPort}: they must differ`);
  const remote = values.hosts.find(isTcp);
  if (remote !== undefined && values.tlsDir === '' && !values.insecureTcp)
    throw new Error(
      `"${remote}" without TLS would give anyone who can connect root access to this machine: use --tls-dir ` +
        '(`natswarm api-certificates` creates the certificates), or --insecure-tcp',
    );
  const isDashboardOffOrLocal = /^(?:$|127\.|localhost:|\[::1\])/.test(values.dashboardAddr);
  if (!isDashboardOffOrLocal && values.tlsDir === '')
    throw new Error(
      `"dashboard" at ${values.dashboardAddr} can be reached by others: use --tls-dir, or 127.0.0.1`,
    );
}

/** Returns the trace endpoint from OpenTelemetry's variables, or ''. Unsupported values are ignored: they may be for other programs. */
function collectorIn(env: Readonly<Record<string, string | undefined>>): string {
  const {
    OTEL_EXPORTER_OTLP_ENDPOINT: all = '',
    OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: tracesUrl = '',
  } = env;
  try {
    if (tracesUrl === '') return collector(all);
    // The variable for traces already has the whole path, so `collector` only validates it, and throws if it is invalid.
    collector(tracesUrl);
    return tracesUrl;
  } catch {
    return '';
  }
}

/** A test-only variable that overrides the feature level, so that the daemon acts like an older or a newer one. */
const levelVariable = 'NATSWARM_TEST_FEATURE_LEVEL';

const labelsFrom = (texts: readonly string[]): Labels =>
  nodeLabelsFrom(
    Object.fromEntries(
      texts.map((text) => [text.slice(0, text.indexOf('=')), text.slice(text.indexOf('=') + 1)]),
    ),
  );

function readFile(file: string | undefined): ReadonlyMap<string, unknown> {
  const path = file ?? defaultConfigFile;
  if (file === undefined && !existsSync(path)) return new Map();
  return parseFile(path, () => readText(path));
}

/** Throws if the text of a configuration file is malformed, or has an unknown setting or an invalid value. */
export function checkConfigText(path: string, text: string): void {
  const file = parseFile(path, () => text);
  const withoutFlags = new Command();
  for (const row of allSettings) valueOf(row, withoutFlags, file, path);
}

function parseFile(path: string, read: () => string): ReadonlyMap<string, unknown> {
  let parsed: unknown;
  try {
    parsed = parseJson(read());
  } catch (error) {
    throw new Error(`configuration file ${path}: ${(error as Error).message}`, { cause: error });
  }
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed))
    throw new Error(`configuration file ${path}: expected one JSON object`);
  const known = new Set(allSettings.map(nameOf));
  for (const key of Object.keys(parsed))
    if (!known.has(key))
      throw new Error(
        `configuration file ${path}: unknown setting "${key}"; known: ${[...known].join(', ')}${didYouMean(key, [...known])}`,
      );
  return new Map(Object.entries(parsed));
}

/** Returns a setting's value from the first source that has one: a flag, a non-empty variable, the configuration file, the default. */
function valueOf(
  setting: Setting,
  command: Command,
  file: ReadonlyMap<string, unknown>,
  path: string,
): unknown {
  const key = optionKey(setting);
  const given = command.getOptionValue(key) as unknown;
  const inFile = file.get(nameOf(setting));
  const source = command.getOptionValueSource(key);
  const isFromEmptyVariable = source === 'env' && isEmptyVariable(setting);
  const isFromFlagOrVariable = source !== 'default' && given !== undefined && !isFromEmptyVariable;
  if (isFromFlagOrVariable) return given;
  if (isFromEmptyVariable && inFile === undefined) return setting.fallback;
  const isUnsetInFile = inFile === undefined || inFile === null || inFile === '';
  if (isUnsetInFile) return given ?? setting.fallback;
  try {
    return fromFileValue(setting, inFile);
  } catch (error) {
    throw new Error(
      `configuration file ${path}: setting "${nameOf(setting)}": ${(error as Error).message}`,
      { cause: error },
    );
  }
}

/** Parses a JSON value of the file like the text of a flag. Labels may also be an object of names and values. */
function fromFileValue(setting: Setting, value: unknown): unknown {
  if (setting === settings.labels) {
    // Each element of an array is one label, even if it has commas.
    if (Array.isArray(value)) return value.map((one) => label(bare(String(one))));
    if (typeof value === 'object')
      return Object.entries(value ?? {}).map(([name, one]) => label(`${name}=${String(one)}`));
  }
  const texts = Array.isArray(value) ? value.map(String) : [String(value)];
  return parseValue(setting, texts.join(','));
}

/** Returns the NATSWARM_* variables that match no setting, which are most likely typos. */
export function unknownVariables(env: Readonly<Record<string, string | undefined>>): string[] {
  const known = new Set([...allSettings.map(envOf), levelVariable]);
  return Object.keys(env).filter((name) => name.startsWith('NATSWARM_') && !known.has(name));
}

/** Returns the API socket that only root can open. The dashboard, the metrics listener and the sessions of SSH keys use it. */
export const internalSocketOf = ({ runDir }: Pick<Config, 'runDir'>): string =>
  join(runDir, 'api.sock');
