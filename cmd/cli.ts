#!/usr/bin/env node
// The imports are dynamic, so that the daemon does not load the other commands, and those do not load the daemon.
if (process.argv[2] === 'daemon') {
  const { daemonProgram } = await import('./daemon/program.ts');
  await daemonProgram.parseAsync();
} else if (process.argv[2] === 'systemd-hook') {
  const { runSystemdHook } = await import('./install/systemd-hook.ts');
  await runSystemdHook(process.argv[3]);
} else if (process.argv[2] === 'key-session') {
  // sshd runs this for a key. It has a grammar of its own, so that the key's input never reaches the parser of the other commands.
  const { runKeySession } = await import('./key/session.ts');
  await runKeySession(process.argv.slice(3), process.env['SSH_ORIGINAL_COMMAND'] ?? '');
} else {
  const { runCommand } = await import('./run-command.ts');
  await runCommand();
}

export {};
