// Images of real databases, made from this machine's Debian packages. Each has these scripts:
//
//   /start      runs the database; like the official images, it silently creates a new one on an empty volume
//   /sql        runs the statements on its input, and stops at the first error
//   /write      creates two tables and commits transactions for ever; appends each acknowledged number to /tmp/acknowledged
//   /check N    passes if the database's own check does, the tables agree, and transactions 1 to N are there

import { readdirSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type Engine, loadImages, SLEEP, startEngine } from './engine.ts';
import { shellIn } from './volumes.ts';

export interface Database {
  /** Where the image has its volume. */
  readonly dataDir: string;
  /** They are copied with their libraries. */
  readonly programs: string;
  readonly otherFiles: string;
  /** Flags of `docker create`. */
  readonly flags: readonly string[];
  readonly start: string;
  readonly sql: string;
  readonly ownCheck: string;
  /** Moves changes from the log to the data files, so that a backup sees both change. */
  readonly checkpoint: string;
}

export const postgresBin = (): string =>
  `/usr/lib/postgresql/${readdirSync('/usr/lib/postgresql').at(-1)}/bin`;

export function postgres(): Database {
  const bin = postgresBin();
  const dataDir = '/var/lib/postgresql/data';
  return {
    dataDir,
    programs: `${bin}/*`,
    otherFiles: `${dirname(bin)}/lib /usr/share/postgresql /usr/share/zoneinfo/UTC`,
    flags: [`--env=PGDATA=${dataDir}`, '--stop-signal=INT'],
    start: `mkdir -p $PGDATA && chown 999 $PGDATA && chmod 700 $PGDATA
[ -f $PGDATA/PG_VERSION ] || { su postgres -c '${bin}/initdb --no-sync --data-checksums --wal-segsize=1' && echo 'host all all all trust' >>$PGDATA/pg_hba.conf; }
exec su postgres -c 'exec ${bin}/postgres -h "*" -k /tmp'`,
    sql: `exec ${bin}/psql -h /tmp -U postgres -qAt -v ON_ERROR_STOP=1`,
    ownCheck: `${bin}/pg_amcheck -h /tmp -U postgres --install-missing --heapallindexed --parent-check postgres`,
    checkpoint: 'checkpoint;',
  };
}

export const mariadb = (): Database => ({
  dataDir: '/var/lib/mysql',
  programs: '/usr/sbin/mariadbd /usr/bin/mariadb /usr/bin/mariadb-check',
  otherFiles: '/usr/share/m*/english/errmsg.sys',
  flags: [],
  start: `mkdir -p /var/lib/mysql/shop
exec /usr/sbin/mariadbd --no-defaults --user=root --datadir=/var/lib/mysql --socket=/tmp/socket --skip-grant-tables --skip-networking \\
  --innodb-buffer-pool-size=16M --innodb-log-file-size=4M`,
  sql: 'exec /usr/bin/mariadb --socket=/tmp/socket --batch --skip-column-names --unbuffered shop',
  // its exit code is 0 for a corrupt table too
  ownCheck: `/usr/bin/mariadb-check --socket=/tmp/socket --extended shop | tee /dev/stderr | tr -d ' \\n' | grep -qx shop.accountsOKshop.entriesOK`,
  checkpoint: 'flush tables accounts, entries for export; unlock tables;',
});

export const sqlite = (): Database => ({
  dataDir: '/data',
  programs: '/usr/bin/sqlite3',
  otherFiles: '',
  flags: [],
  start: 'exec /bin/start-sleep',
  sql: `exec /usr/bin/sqlite3 -bail -cmd '.output /dev/null' -cmd 'pragma journal_mode=wal' -cmd 'pragma mmap_size=268435456' -cmd .output /data/shop.db`,
  ownCheck: `echo 'pragma integrity_check;' | /sql | tee /dev/stderr | grep -qx ok`,
  checkpoint: '.output /dev/null\npragma wal_checkpoint(restart);\n.output',
});

const accounts = Array.from({ length: 100 }, (_, id) => `(${id}, 0)`).join();

const write = ({
  checkpoint,
}: Database): string => `until echo 'select 1;' | /sql; do sleep 0.2; done
{
  echo 'create table accounts (id int primary key, balance int); create index balances on accounts (balance);
    create table entries (n int primary key, amount int, note varchar(250)); create index notes on entries (note);
    insert into accounts values ${accounts};'
  n=0
  while n=$((n + 1)); do
    printf "begin; insert into entries values ($n, $((n % 97)), '$((n * 7919 % 10007))%0200d');" 0
    echo "update accounts set balance = balance + $((n % 97)) where id = $((n % 100)); commit; select $n;"
    [ $((n % 50)) != 0 ] || echo '${checkpoint}'
    usleep 20000
  done
} | /sql >/tmp/acknowledged`;

const check = ({ ownCheck }: Database): string => `set -- "$1" $(/sql <<END
select count(*) from entries;
select max(n) from entries;
select sum(amount) - (select sum(balance) from accounts) from entries;
END
)
echo "acknowledged $1, rows $2, last row $3, difference between the tables $4"
[ "$2" -ge "$1" ]
[ "$2" = "$3" ]
[ "$4" = 0 ]
${ownCheck}`;

/** Builds a different image for each name. The engine needs the test images. */
export async function buildDatabase(
  engine: Engine,
  database: Database,
  ...names: readonly string[]
): Promise<void> {
  const { dataDir, programs, otherFiles, flags, start, sql } = database;
  const scripts = { start, sql, write: write(database), check: check(database) };
  const id = await engine.mustDocker('create', `--volume=${dataDir}`, ...flags, SLEEP, '/start');
  const dir = await mkdtemp(join(tmpdir(), 'natswarm-database-'));
  try {
    for (const [name, text] of Object.entries(scripts))
      await writeFile(join(dir, name), `#!/bin/sh -e\n${text}\n`, { mode: 0o755 });
    await shellIn(
      dir,
      `mkdir etc; printf 'root:x:0:0::/:/bin/sh\\npostgres:x:999:999::/:/bin/sh\\n' >etc/passwd
      tar -chf files.tar --exclude=bitcode --exclude=localtime * ${programs} ${otherFiles} $(ldd ${programs} | grep -v :$ | grep -o '/lib[^ ]*[.]so[^ ]*' | sort -u)
      docker --host unix://${engine.socket} cp - ${id}:/ <files.tar`,
    );
  } finally {
    await rm(dir, { recursive: true });
  }
  for (const name of names)
    await engine.mustDocker('commit', `--change=LABEL name=${name}`, id, name);
  await engine.mustDocker('rm', '--volumes', id);
}

/** Builds PostgreSQL's image as `database:1` on an engine of its own. Returns its archive in `dir`. */
export async function postgresArchive(dir: string): Promise<string> {
  const [builder, archive] = [await startEngine({ name: 'builder' }), join(dir, 'pg.tar')];
  try {
    await loadImages(builder);
    await buildDatabase(builder, postgres(), 'database:1');
    await builder.mustDocker('save', '--output', archive, 'database:1');
    return archive;
  } finally {
    await builder.stop();
  }
}

/** The number of the last transaction that the container's `/write` has seen committed. */
export async function acknowledgedIn(engine: Engine, container: string): Promise<number> {
  const { stdout } = await engine.docker('exec', container, 'tail', '-n1', '/tmp/acknowledged');
  return Number(stdout);
}
