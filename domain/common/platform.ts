/** Go's architecture names, as in image indexes, by the kernel's names. */
const architectures: ReadonlyMap<string, string> = new Map([
  ['x86_64', 'amd64'],
  ['aarch64', 'arm64'],
]);

/** Converts a platform to the names that image indexes use. Engines describe themselves with the kernel's names. */
export const normalizedPlatform = (
  os = '',
  architecture = '',
): { readonly os: string; readonly arch: string } => ({
  os: os.toLowerCase(),
  arch: architectures.get(architecture.toLowerCase()) ?? architecture.toLowerCase(),
});
