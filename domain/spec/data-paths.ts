// Classifies the paths at which images declare a `VOLUME`. Only the path distinguishes data from code and caches (docs/volumes.md).

/** A `database` is kept and pins its replica. `data` is kept, but may be a cache, as in Redis, so it pins nothing. */
export type DataKind = 'database' | 'data';

/** The first row that matches decides. Each pattern ends with a slash, so that it covers the directories below it too. */
const dataPaths: readonly (readonly [RegExp, DataKind])[] = [
  // Container engines, web servers and package managers keep caches in /var/lib.
  [
    /^\/var\/lib\/(?!(?:docker|containerd|containers|buildkit|kubelet|nginx|varnish|php|apt)\/)[^/]+\//,
    'database',
  ],
  [/^\/data\/db\//, 'database'],
  [
    /^\/bitnami\/(?:postgresql|mysql|mariadb|mongodb|cassandra|clickhouse|couchdb|etcd|influxdb)\//,
    'database',
  ],
  [/\/data\//, 'data'],
];

/** Returns the kind of data at a path in a container, or undefined for a path without data, such as `/var/www/html` or `/tmp`. */
export const dataKindOf = (path: string): DataKind | undefined =>
  dataPaths.find(([pattern]) => pattern.test(`${path}/`))?.[1];

export const isDatabasePath = (path: string): boolean => dataKindOf(path) === 'database';
