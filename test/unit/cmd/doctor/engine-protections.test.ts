import { expect, test } from '@jest/globals';
import {
  bindingOption,
  type EngineProtections,
  protectionFindings,
} from '../../../../cmd/doctor/engine-protections.ts';

const defaults: EngineProtections = { ip: '0.0.0.0', bridgeDefaults: {}, authorizationPlugins: [] };
const icc = 'com.docker.network.bridge.enable_icc';
const masquerade = 'com.docker.network.bridge.enable_ip_masquerade';

test.each<Partial<EngineProtections>>([
  {},
  { ip: undefined },
  { ip: '::' },
  { bridgeDefaults: { [bindingOption]: '0.0.0.0', [icc]: 'true' } },
])('engine settings that restrict nothing cause no warning: %j', (settings) => {
  expect(protectionFindings({ ...defaults, ...settings }, ['web'])).toEqual([]);
});

test('a default address causes no warning while no service has a port on all addresses', () => {
  expect(protectionFindings({ ...defaults, ip: '127.0.0.1' }, [])).toEqual([]);
});

test.each<[Partial<EngineProtections>, string, RegExp]>([
  [{ ip: '127.0.0.1' }, 'engine-default-address', /127\.0\.0\.1.*web/],
  [{ bridgeDefaults: { [bindingOption]: '10.0.0.1' } }, 'engine-default-address', /10\.0\.0\.1/],
  [{ bridgeDefaults: { [icc]: 'false' } }, 'engine-network-defaults', /enable_icc/],
  [{ bridgeDefaults: { [masquerade]: '0' } }, 'engine-network-defaults', /enable_ip_masquerade/],
  [{ authorizationPlugins: ['opa'] }, 'engine-authorization', /opa/],
])('%j causes the warning %s', (settings, id, text) => {
  expect(protectionFindings({ ...defaults, ...settings }, ['web'])).toMatchObject([
    { id, verdict: 'warning', said: expect.stringMatching(text) },
  ]);
});
