// Prints the results of the applications in its arguments. It is a separate process because the harness reads NATSWARM_TEST_ENTRY once.

import { runApplications } from '../support/applications/scenario.ts';
import { applications } from '../support/applications/table.ts';

const rows = applications.filter(({ name }) => process.argv.includes(name));
process.stdout.write(JSON.stringify(await runApplications(rows)));
