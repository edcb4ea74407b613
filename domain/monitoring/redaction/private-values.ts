/**
 * Lists the free text of a spec, which may contain passwords and so is redacted from errors.
 * Fields have the names of Compose, because Docker's API calls the entrypoint `Command`.
 */
import { dataText } from '../../model/dependency.ts';
import type { Task } from '../../model/objects.ts';
import type { ContainerSpec, Labels, Mount } from '../../model/spec.ts';
import type { Privileges } from '../../model/task-types.ts';
import { verifyPlanOf } from '../../volumes/recovery/verify-plan.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { securityOptionsIn } from '../../spec/labels/engine.ts';
import { isTemplate } from '../../spec/template/template.ts';
import { tmpfsIn } from '../../spec/labels/tmpfs.ts';
import type { PrivateValue } from './redact.ts';

/** The form of the name of a variable or an option. Anything else in its place is a mistyped value. */
const keyForm = /^[\w.-]{1,64}$/;
/** Matches the program at the start of a command. A flag, an assignment or a URL does not count as a program. */
const programForm = /^[\w./][\w./+-]*(?=\s|$)/;
/** Matches the start of each further command of a script. Without the space, the separator may be part of a password. */
const commandSeparator = /[;|&]\s+|(?<!\\)\n\s*/;
/** Matches a sentence that a script prints to explain its failure. */
const messageForm = /\becho ["']?[A-Za-z][a-z]*(?: [a-z]+){1,20}(?=["']? >&2)/g;
/** Matches the parts of a script that are data: quoted text, and everything from a here-document on. */
const dataForm = /'[^']*'|"[^"]*"|<<.*/gs;

const valuesOf = (field: string, texts: readonly (string | undefined)[] = []): PrivateValue[] =>
  texts.flatMap((text) => (text ? { field, text } : []));

const entryOf = (field: string, key: string, text: string): PrivateValue =>
  keyForm.test(key) ? { field: `${field}.${key}`, text } : { field, text: `${key}=${text}` };

/** Returns the private values of a map of options, each named `field.key`. A malformed key is treated as part of the private text. */
export const optionValues = (field: string, options: Labels = {}): readonly PrivateValue[] =>
  Object.entries(options).map(([key, text]) => entryOf(field, key, text));

/** Returns the private values of `NAME=VALUE` entries. One without `=` is private as a whole: it may be a password without its name. */
export function variableValues(entries: readonly string[] = []): readonly PrivateValue[] {
  return entries.map((entry) => {
    const [, name, text] = /^([^=]*)=([^=].*|)$/s.exec(entry) ?? [];
    if (name === undefined || text === undefined) return { field: 'environment', text: entry };
    return entryOf('environment', name, text);
  });
}

/** Returns all free text of the task's spec, the likeliest source of an error first. */
export function privateValuesOf({ spec, serviceLabels }: Task): readonly PrivateValue[] {
  const container = spec.ContainerSpec;
  const { Command = [], Args = [], Env, Mounts = [], Hostname } = container;
  const hasTemplates = isTemplate(JSON.stringify([Env, Mounts, Hostname]));
  return [
    ...valuesOf('entrypoint', withoutProgram(Command)),
    ...valuesOf(
      backupPlanOf(spec) ? 'dump' : 'command',
      Command.length === 0 ? withoutProgram(Args) : Args,
    ),
    ...valuesOf('check', withoutProgram(verifyPlanOf(spec)?.check?.command)),
    ...Mounts.flatMap(mountValues),
    ...optionValues('logging.options', spec.LogDriver?.Options),
    ...(spec.Networks ?? []).flatMap(({ DriverOpts }) =>
      optionValues('networks.driver_opts', DriverOpts),
    ),
    ...settingValues(container),
    ...variableValues(Env),
    ...variableValues(spec.PluginSpec?.env),
    // Only a template can bring a service's label into the container.
    ...optionValues('deploy.labels', hasTemplates ? serviceLabels : {}),
  ];
}

/** Returns the texts that errors of the task may show: the names of its objects, its paths and ports, and its programs. */
export function publicNamesOf({ spec, serviceName, endpoint }: Task): readonly string[] {
  const { Image, Command = [], Args = [], Mounts = [], Secrets, Configs } = spec.ContainerSpec;
  const paths = Mounts.flatMap(({ Type, Source, Target }) => [Type, Source, Target]);
  const ports = (endpoint?.Ports ?? []).flatMap((port) => [port.PublishedPort, port.TargetPort]);
  return [
    serviceName,
    Image,
    spec.LogDriver?.Name,
    ...paths,
    ...ports,
    ...(Secrets ?? []).map(({ SecretName }) => SecretName),
    ...(Configs ?? []).map(({ ConfigName }) => ConfigName),
    ...programsOf([...Command, ...Args]),
    ...programsOf(verifyPlanOf(spec)?.check?.command),
  ].flatMap((name) => (name === undefined ? [] : String(name)));
}

const withoutProgram = ([first = '', ...rest]: readonly string[] = []): readonly string[] => [
  first.replace(programForm, ''),
  ...rest,
];

/** Returns the command's program and, if that is a shell, the programs and the messages of its script. */
function programsOf([first = '', flag, script = '']: readonly string[] = []): readonly string[] {
  const isShell = /^(?:.*\/)?[a-z]{0,2}sh$/.test(first) && flag === '-c';
  const code = isShell ? script : '';
  const commands = [first, ...code.replaceAll(dataForm, "''").split(commandSeparator)];
  const programs = commands.flatMap((command) => programForm.exec(command)?.[0] ?? []);
  return [...programs, ...(code.match(messageForm) ?? [])];
}

function mountValues({ VolumeOptions, TmpfsOptions }: Mount): readonly PrivateValue[] {
  return [
    ...optionValues('driver_opts', VolumeOptions?.DriverConfig?.Options),
    ...optionValues('volumes.labels', VolumeOptions?.Labels),
    ...valuesOf('tmpfs', TmpfsOptions?.Options?.flat()),
  ];
}

function settingValues(container: ContainerSpec): readonly PrivateValue[] {
  const { DNSConfig: dns = {}, Labels: labels } = container;
  const { SELinuxContext, Seccomp } = (container.Privileges ?? {}) as Privileges;
  const { User, Role, Type, Level } = SELinuxContext ?? {};
  const seccomp = dataText(Seccomp?.Profile ?? '');
  return [
    ...valuesOf('user', [container.User]),
    ...valuesOf('group_add', container.Groups),
    ...valuesOf('working_dir', [container.Dir]),
    ...valuesOf('hostname', [container.Hostname]),
    ...valuesOf('stop_signal', [container.StopSignal]),
    ...valuesOf('healthcheck', container.Healthcheck?.Test),
    ...valuesOf('extra_hosts', container.Hosts),
    ...valuesOf('dns', [dns.Nameservers ?? [], dns.Search ?? [], dns.Options ?? []].flat()),
    ...valuesOf('cap_add', container.CapabilityAdd),
    ...valuesOf('cap_drop', container.CapabilityDrop),
    ...(container.Ulimits ?? []).flatMap(({ Name }) => valuesOf('ulimits', [Name])),
    ...valuesOf('security_opt', [User, Role, Type, Level, seccomp, ...securityOptionsIn(labels)]),
    ...valuesOf('tmpfs', [...tmpfsIn(labels).values()].flat()),
    ...optionValues('sysctls', container.Sysctls),
  ];
}
