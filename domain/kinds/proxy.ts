import type { Domain, ProxySettings } from '../model/proxy.ts';
import { kindRow } from './kind.ts';

export const proxyKind = kindRow<ProxySettings>()({ hasVersionOfSpec: false, indexes: {} });
export const domainKind = kindRow<Domain>()({ hasVersionOfSpec: false, indexes: {} });
