/** The labels of Docker's stacks and of natswarm, except those with a URL, a command or a repository, which may include a password. */
const publicLabel = /^(?:com\.docker\.stack\.|natswarm\.(?!update\.check|scale\.url|backup\.))/;

/** Reports whether a label's value may be shown where secrets must not appear, such as in a CI log or the dashboard. */
export const isPublicLabel = (name: string): boolean => publicLabel.test(name);
