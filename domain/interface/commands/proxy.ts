import { overlayFor } from '../../orchestration/allocator/subnets.ts';
import { Fault } from '../../common/errors.ts';
import { type AcmeSettings, proxyId } from '../../model/proxy.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { defaultProxySpec, proxyNetworkNames, proxyNetworkSpec } from '../../proxy/service.ts';
import { withSettings } from '../../proxy/arguments.ts';
import { attemptsOf, orderFor } from '../../proxy/certificates.ts';
import { routesOf } from '../../proxy/routes.ts';
import { sameData } from '../../common/same-data.ts';
import { compact } from '../../common/compact.ts';
import { invalid } from '../../spec/faults.ts';
import { existsFault } from '../../spec/network.ts';
import { pathIn } from '../../spec/url-path.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import { proxyServiceOf } from '../../store/lookups.ts';
import { Store } from '../../store/store.ts';
import type { View } from '../../store/view.ts';
import { trafficFields } from '../operations/proxy.ts';
import type { FieldsOf } from '../../common/read-fields.ts';
import { type Command, command, field, textFields } from './command.ts';
import { objectNotFound } from './faults.ts';
import { serviceCreate, serviceUpdate } from './service.ts';

const letsEncrypt: AcmeSettings = {
  Email: '',
  Directory: 'https://acme-v02.api.letsencrypt.org/directory',
  Roots: '',
};

const enableFields = {
  constraints: field.texts,
  publishLabels: field.texts,
  ...textFields('email', 'directory', 'roots', 'image'),
  ...trafficFields,
} as const;
type Body = FieldsOf<typeof enableFields>;

/** Enables the HTTPS proxy or changes its settings, and returns the `{id}` of its service. Absent settings stay as they are. */
export const proxyEnable: Command = command('proxy.enable', enableFields, (view, ctx, body) => {
  const [before, service] = [view.get('proxy', proxyId), proxyServiceOf(view)];
  const id = service?.id ?? ctx.newId();
  // Each change is also applied to this copy of the state, so that later steps see it: the proxy's service needs its new networks.
  const draft = Store.copyOf(view);
  const changes: Change[] = [];
  const add = (...more: readonly Change[]): void => {
    changes.push(...more);
    draft.extend({ index: draft.index, at: ctx.now, changes: more });
  };
  const acme = acmeSettings(before?.spec ?? letsEncrypt, body);
  const fields = { serviceId: id, spec: acme, registration: { state: 'pending' } } as const;
  add(
    before
      ? { op: 'patch', kind: 'proxy', id: proxyId, fields: { ...fields, disabled: undefined } }
      : { op: 'put', kind: 'proxy', object: { id: proxyId, ...fields } },
  );
  if (body.healthPath !== undefined)
    add(patchOf('proxy', proxyId, { healthPath: healthPathIn(body.healthPath) }));
  if (!sameData(acme, before?.spec)) add(...withoutBackoffs(view, acme, ctx.now));
  for (const spec of Object.values(proxyNetworkNames).map(proxyNetworkSpec)) {
    const [existing] = view.where('network', 'name', spec.Name);
    if (existing?.isProxied) continue;
    if (existing) throw existsFault(spec.Name);
    add({
      op: 'put',
      kind: 'network',
      object: {
        id: ctx.newId(),
        spec,
        isProxied: true,
        overlay: overlayFor(draft, spec, 'proxy'),
      },
    });
  }
  // `proxy.disable` saves the service's spec in `disabled`.
  const savedSpec = before?.disabled && withoutRemoved(view, before.disabled);
  const spec = serviceSpec(service?.spec ?? savedSpec ?? defaultProxySpec, body);
  if (service === undefined)
    add(...serviceCreate.decide(draft, { ...ctx, newId: () => id }, { spec }).changes);
  else if (!sameData(spec, service.spec))
    add(...serviceUpdate.decide(draft, ctx, { id, version: service.meta.version, spec }).changes);
  return { changes, result: { id } };
});

function healthPathIn(text: string): string | undefined {
  if (text === 'none') return undefined;
  if (pathIn(text) !== text)
    throw invalid('--health-path must be a path such as /healthz, or none');
  return text;
}

/** Returns changes that retry failed certificate orders at once, after the ACME settings have changed. Rate-limited orders still wait. */
const withoutBackoffs = (view: View, { Directory: source }: AcmeSettings, now: number): Change[] =>
  [...view.list('domain')]
    .filter(({ attempts }) => attempts?.source === source && !attempts.isRateLimited)
    .map(({ id }) => patchOf('domain', id, { attempts: { source, count: 0, retryAt: now } }));

function acmeSettings(before: AcmeSettings, body: Body): AcmeSettings {
  const Email = body.email || before.Email;
  const Directory = body.directory || before.Directory;
  const Roots = body.roots || (Directory === before.Directory ? before.Roots : '');
  if (!/^[\w.+'-]{1,64}@[\w.-]{1,253}$/.test(Email))
    throw invalid('the certificate authority needs a valid contact address: set --email');
  if (!/^https:\/\/[!-~]{1,500}$/.test(Directory) || !URL.canParse(Directory))
    throw invalid('--acme-directory must be an https:// URL');
  if (Roots && !Roots.includes('-----BEGIN CERTIFICATE-----'))
    throw invalid('--acme-ca must contain certificates in PEM format');
  return { Email, Directory, Roots };
}

function publishLabel(text: string): readonly [name: string, value: string] {
  const [, name, value = ''] = /^(natswarm\.publish\.[a-z-]+)=(.+)$/.exec(text) ?? [];
  if (name === undefined)
    throw invalid(
      '--label must be a label for published ports, such as natswarm.publish.bind=eth1',
    );
  return [name, value];
}

/** Returns the proxy's saved spec without the secrets, configs and networks that were removed while the proxy was disabled. */
function withoutRemoved(view: View, spec: ServiceSpec): ServiceSpec {
  const { ContainerSpec: container, Networks = [] } = spec.TaskTemplate;
  const ContainerSpec = compact({
    ...container,
    Secrets: container.Secrets?.filter(({ SecretID }) => view.get('secret', SecretID)),
    Configs: container.Configs?.filter(({ ConfigID }) => view.get('config', ConfigID)),
  });
  // the proxy's own networks may have been created anew
  const added = Networks.filter(({ Target }) => {
    const network = view.get('network', Target);
    return network !== undefined && !network.isProxied;
  });
  const all = [...(defaultProxySpec.TaskTemplate.Networks ?? []), ...added];
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec, Networks: all } };
}

function serviceSpec(spec: ServiceSpec, body: Body): ServiceSpec {
  const { TaskTemplate: task } = spec;
  const { image: Image, constraints: Constraints } = body;
  return {
    ...defaultProxySpec,
    ...spec,
    Labels: {
      ...spec.Labels,
      ...Object.fromEntries(body.publishLabels.map(publishLabel)),
    },
    TaskTemplate: {
      ...task,
      ContainerSpec: {
        ...task.ContainerSpec,
        ...(Image && { Image }),
        Args: withSettings(task.ContainerSpec.Args ?? [], body),
      },
      ...(Constraints.length > 0 && { Placement: { ...task.Placement, Constraints } }),
    },
  };
}

/** Disables the proxy by removing its service, and returns that service's `{id}`. Settings, certificates and networks stay. */
export const proxyDisable: Command = command('proxy.disable', {}, (view) => {
  const service = proxyServiceOf(view);
  if (service === undefined) throw new Fault('FailedPrecondition', 'the proxy is not enabled');
  const { id, spec } = service;
  const saveSpec = patchOf('proxy', proxyId, { disabled: spec });
  return { changes: [saveSpec, { op: 'delete', kind: 'service', id }], result: { id } };
});

/** Retries a hostname's failed certificate order at once. Throws while the CA's rate limit lasts. */
export const proxyRetry: Command = command(
  'proxy.retry',
  { id: field.id },
  (view, { now }, body) => {
    const id = body.id.toLowerCase();
    const routes = routesOf(view).get(id);
    if (routes === undefined) throw objectNotFound('domain', id);
    const order = orderFor(view, id, routes);
    const attempts = order && attemptsOf(view, order);
    if (attempts === undefined) return { changes: [], result: { id } };
    const { source, count, retryAt, isRateLimited } = attempts;
    if (isRateLimited && retryAt > now)
      throw new Fault(
        'FailedPrecondition',
        `the CA’s rate limit for ${id} lasts until ${new Date(retryAt).toISOString()}`,
      );
    const fields = { attempts: { source, count, retryAt: now } };
    return { changes: [{ op: 'patch', kind: 'domain', id, fields }], result: { id } };
  },
);
