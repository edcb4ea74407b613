/** Reads and edits Traefik's static configuration, which is the arguments of the proxy's service. Users may change them, too. */
import { durationWithin } from '../common/duration.ts';
import { type FrontSettings, proxyId } from '../model/proxy.ts';
import type { ServiceSpec } from '../model/spec.ts';
import { shellWord } from '../common/shell.ts';
import { compact } from '../common/compact.ts';
import { invalid } from '../spec/faults.ts';
import { networksForm, networksIn } from '../spec/labels/http.ts';
import { proxyServiceOf } from '../store/lookups.ts';
import type { View } from '../store/view.ts';
import { defaultProxySpec } from './service.ts';

/** The settings that `natswarm proxy enable` turns into arguments. Absent ones stay as they are. */
export interface StaticSettings {
  readonly trustedProxies?: readonly string[] | undefined;
  readonly accessLog?: boolean | undefined;
  readonly readTimeout?: string | undefined;
  readonly writeTimeout?: string | undefined;
  readonly idleTimeout?: string | undefined;
}

const trustedIps = 'forwardedheaders.trustedips';
const timeout = (kind: string): string => `transport.respondingtimeouts.${kind}timeout`;
const entryPointFlagsOf = (option: string): readonly string[] =>
  ['https', 'http'].map((entryPoint) => `--entrypoints.${entryPoint}.${option}`);

/** Finds the last argument with this name, ignoring case, or returns `at: -1`. `count` is 2 if its value is the next argument. */
function find(args: readonly string[], name: string): { at: number; count: number; value: string } {
  const at = args.findLastIndex((arg) => arg.split('=')[0]?.toLowerCase() === name);
  const [arg = '', next = '-'] = at < 0 ? [] : args.slice(at);
  const isSeparate = !arg.includes('=') && !next.startsWith('-');
  return { at, count: isSeparate ? 2 : 1, value: isSeparate ? next : arg.slice(name.length + 1) };
}

/** Replaces an argument in its place. The value '' removes it. */
function withArgument(args: readonly string[], name: string, value: string): readonly string[] {
  const { at, count } = find(args, name);
  const given = value === '' ? [] : [`${name}=${value}`];
  return at < 0 ? [...args, ...given] : args.toSpliced(at, count, ...given);
}

/**
 * Returns the default arguments that are missing.
 * `docker service update --args` replaces all arguments, and a proxy of an earlier version lacks the newer ones.
 */
const missingIn = (args: readonly string[]): readonly string[] =>
  (defaultProxySpec.TaskTemplate.ContainerSpec.Args ?? []).filter(
    (arg) => find(args, arg.replace(/=.*/, '')).at < 0,
  );

function seconds(kind: string, text: string): string {
  const ms = durationWithin(text, 0, 7 * 86_400_000);
  if (ms === undefined)
    throw invalid(`--${kind}-timeout must be a duration of up to 7d such as 30m, or 0 for none`);
  return `${Math.ceil(ms / 1_000)}s`;
}

/** Returns the arguments with these settings applied and missing defaults added. Throws for invalid settings. */
export function withSettings(before: readonly string[], given: StaticSettings): readonly string[] {
  const { trustedProxies, accessLog } = given;
  let args = [...before, ...missingIn(before)] as readonly string[];
  const set = (option: string, value: string): void => {
    for (const name of entryPointFlagsOf(option)) args = withArgument(args, name, value);
  };
  for (const kind of ['read', 'write', 'idle'] as const) {
    const text = given[`${kind}Timeout`];
    if (text !== undefined) set(timeout(kind), seconds(kind, text));
  }
  if (trustedProxies !== undefined) {
    const networks = networksIn(trustedProxies);
    if (networks === undefined) throw invalid(`--trusted-proxy must be ${networksForm}`);
    set(trustedIps, networks.join());
  }
  if (accessLog === true) args = withArgument(args, '--accesslog', 'true');
  // All access log options are removed, because any of them would turn it on.
  if (accessLog === false)
    for (const name of args.flatMap((arg) => /^--accesslog[\w.-]*/i.exec(arg)?.[0] ?? []))
      args = withArgument(args, name.toLowerCase(), '');
  return args;
}

/** Returns the settings for load balancers in front of the proxy: their trusted addresses, and the path of their health check. */
export function frontSettingsOf(view: View): FrontSettings {
  const { Args = [] } = proxyServiceOf(view)?.spec.TaskTemplate.ContainerSpec ?? {};
  const [list = ''] = entryPointFlagsOf(trustedIps).flatMap((name) => find(Args, name).value || []);
  const trusted = networksIn(list.split(',').flatMap((word) => word.trim() || [])) ?? [];
  return compact({ trusted, healthPath: view.get('proxy', proxyId)?.healthPath });
}

/** Returns the version in an image's tag as major * 1000 + minor, or NaN if it has none. `v3` stands for the newest 3.x. */
function versionIn(image: string): number {
  const [, major, minor = '999'] =
    /^[^@]*:v?([123]|\d+(?=\.))(?:\.(\d+)(?!\d))?[^/@:]*(?:@|$)/.exec(image) ?? [];
  return Number(major) * 1_000 + Number(minor);
}

/** Lists how the proxy's service is outdated compared to a new one: an older image, or a missing argument. */
export function outdatedIn({ TaskTemplate }: ServiceSpec): { Message: string; Remedy: string }[] {
  const { Image, Args = [] } = TaskTemplate.ContainerSpec;
  const { Image: newest } = defaultProxySpec.TaskTemplate.ContainerSpec;
  const found = [];
  if (versionIn(Image) < versionIn(newest))
    found.push({
      Message: `runs ${Image.replace(/@.*/, '')}, which is older than this release’s ${newest}`,
      Remedy: `Run "natswarm proxy enable --image ${shellWord(newest)}".`,
    });
  const [missing] = missingIn(Args);
  if (missing !== undefined)
    found.push({
      Message: missing.includes('readtimeout')
        ? 'cuts uploads after 60 s'
        : `lacks the argument ${missing}`,
      Remedy: 'Run "natswarm proxy enable", which replaces the proxy’s tasks.',
    });
  return found;
}
