/** Returns the `--take-socket` flag. If neither it nor `--no-take-socket` is given, the option `takeSocket` is undefined. */
export const takeSocketFlag = (byDefault: string): readonly [string, string] => [
  '--take-socket',
  `serve the Docker socket (default: ${byDefault})`,
];
export const takeSocketOnNewEnginesFlag = takeSocketFlag(
  'only where this command installs Docker Engine',
);
export const noTakeSocketFlag = ['--no-take-socket', 'leave the socket to Docker Engine'] as const;
