import { actorKeep } from './actor.ts';
import { clientBar, clientCreate, clientRemove } from './client.ts';
import { clusterUpdate } from './cluster.ts';
import type { Command } from './command.ts';
import { createOf, removeOf, updateOf } from './dependency.ts';
import { homeBackup } from './home-backup.ts';
import { homeCancel, homeImport, homeMove, homeRestore } from './home-transfer.ts';
import { homeAdopt, homePrune, homeRelease } from './home.ts';
import { nodeJoin, nodeRejoin } from './join.ts';
import { nodePin } from './keys.ts';
import { managerEnroll, managerSeated, managerStarted } from './manager.ts';
import { networkCreate, networkRemove } from './network.ts';
import { renewOf } from './new-version.ts';
import { nodeRemove, nodeUpdate } from './node.ts';
import { proxyDisable, proxyEnable, proxyRetry } from './proxy.ts';
import { registryLogin, registryLogout } from './registry.ts';
import {
  serviceCreate,
  serviceLoad,
  serviceMove,
  serviceRemove,
  serviceUpdate,
} from './service.ts';
import { volumeCreate, volumeRemove, volumeUpdate } from './volume.ts';

/** All commands by their names on the bus. The table has no prototype, because clients send the names. */
export const commands: Readonly<Record<string, Command>> = Object.assign(
  Object.create(null) as Record<string, Command>,
  {
    'service.create': serviceCreate,
    'service.update': serviceUpdate,
    'service.move': serviceMove,
    'service.load': serviceLoad,
    'service.remove': serviceRemove,
    'secret.create': createOf('secret'),
    'secret.update': updateOf('secret'),
    'secret.remove': removeOf('secret'),
    'secret.renew': renewOf('secret'),
    'config.create': createOf('config'),
    'config.update': updateOf('config'),
    'config.remove': removeOf('config'),
    'config.renew': renewOf('config'),
    'network.create': networkCreate,
    'network.remove': networkRemove,
    'volume.create': volumeCreate,
    'volume.update': volumeUpdate,
    'volume.remove': volumeRemove,
    'home.move': homeMove,
    'home.import': homeImport,
    'home.restore': homeRestore,
    'home.cancel': homeCancel,
    'home.adopt': homeAdopt,
    'home.release': homeRelease,
    'home.prune': homePrune,
    'home.backup': homeBackup,
    'proxy.enable': proxyEnable,
    'proxy.disable': proxyDisable,
    'proxy.retry': proxyRetry,
    'registry.login': registryLogin,
    'registry.logout': registryLogout,
    'node.join': nodeJoin,
    'node.pin': nodePin,
    'node.rejoin': nodeRejoin,
    'node.update': nodeUpdate,
    'node.remove': nodeRemove,
    'manager.enroll': managerEnroll,
    'manager.seated': managerSeated,
    'manager.started': managerStarted,
    'cluster.update': clusterUpdate,
    'client.bar': clientBar,
    'client.create': clientCreate,
    'client.remove': clientRemove,
    'actor.keep': actorKeep,
  },
);
