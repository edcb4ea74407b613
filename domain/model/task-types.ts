/** Docker's types for the parts of a task's spec, and for its updates. `domain/model/` derives the stored types from them. */
import {
  always,
  base64Bytes,
  boolType,
  duration,
  float32,
  int64,
  listType,
  nullable,
  omitEmpty,
  pointer,
  stringMap,
  struct,
  type TypeOf,
  textType,
  uint32,
  uint64,
} from './decode.ts';

// Each `struct` mirrors a Go type, whose name appears in error messages. `always`, `nullable`, `pointer` and `omitEmpty` say when a field
// is kept, as in Go's JSON. A number after a field's type is the first API version that has the field: 41 means 1.41.
const limit = struct('swarm.Limit', {
  NanoCPUs: omitEmpty(int64()),
  MemoryBytes: omitEmpty(int64()),
  Pids: omitEmpty(int64(), 41),
});
export const genericType = struct('swarm.GenericResource', {
  NamedResourceSpec: pointer(
    struct('swarm.NamedGenericResource', { Kind: always(textType()), Value: always(textType()) }),
  ),
  DiscreteResourceSpec: pointer(
    struct('swarm.DiscreteGenericResource', { Kind: always(textType()), Value: always(int64()) }),
  ),
});
export const resourcesType = struct('swarm.ResourceRequirements', {
  Limits: pointer(limit),
  Reservations: pointer(
    struct('swarm.Resources', {
      NanoCPUs: omitEmpty(int64()),
      MemoryBytes: omitEmpty(int64()),
      GenericResources: omitEmpty(listType(genericType)),
    }),
  ),
});

const driver = struct('mount.Driver', {
  Name: omitEmpty(textType()),
  Options: omitEmpty(stringMap),
});
export const mountType = struct('mount.Mount', {
  Type: omitEmpty(textType('mount.Type')),
  Source: omitEmpty(textType()),
  Target: omitEmpty(textType()),
  ReadOnly: omitEmpty(boolType),
  Consistency: omitEmpty(textType('mount.Consistency')),
  BindOptions: pointer(
    struct('mount.BindOptions', {
      Propagation: omitEmpty(textType('mount.Propagation')),
      NonRecursive: omitEmpty(boolType),
      CreateMountpoint: omitEmpty(boolType),
      ReadOnlyNonRecursive: omitEmpty(boolType),
      ReadOnlyForceRecursive: omitEmpty(boolType),
    }),
  ),
  VolumeOptions: pointer(
    struct('mount.VolumeOptions', {
      NoCopy: omitEmpty(boolType),
      Labels: omitEmpty(stringMap),
      Subpath: omitEmpty(textType()),
      DriverConfig: pointer(driver),
    }),
  ),
  ImageOptions: pointer(struct('mount.ImageOptions', { Subpath: omitEmpty(textType()) })),
  TmpfsOptions: pointer(
    struct('mount.TmpfsOptions', {
      SizeBytes: omitEmpty(int64()),
      Mode: omitEmpty(uint32('fs.FileMode')),
      Options: omitEmpty(listType(listType(textType())), 46),
    }),
  ),
  ClusterOptions: pointer(struct('mount.ClusterOptions', {})),
});

const fileTarget = {
  Name: always(textType()),
  UID: always(textType()),
  GID: always(textType()),
  Mode: always(uint32('fs.FileMode')),
};
export const secretReferenceType = struct('swarm.SecretReference', {
  File: nullable(struct('swarm.SecretReferenceFileTarget', fileTarget)),
  SecretID: always(textType()),
  SecretName: always(textType()),
});
export const configReferenceType = struct('swarm.ConfigReference', {
  File: pointer(struct('swarm.ConfigReferenceFileTarget', fileTarget)),
  /** The target of a Windows credential spec. */
  Runtime: pointer(struct('swarm.ConfigReferenceRuntimeTarget', {}), 40),
  ConfigID: always(textType()),
  ConfigName: always(textType()),
});

const privilegesType = struct('swarm.Privileges', {
  CredentialSpec: nullable(
    struct('swarm.CredentialSpec', {
      Config: always(textType(), 40),
      File: always(textType()),
      Registry: always(textType()),
    }),
  ),
  SELinuxContext: nullable(
    struct('swarm.SELinuxContext', {
      Disable: always(boolType),
      User: always(textType()),
      Role: always(textType()),
      Type: always(textType()),
      Level: always(textType()),
    }),
  ),
  Seccomp: pointer(
    struct('swarm.SeccompOpts', {
      Mode: always(textType('swarm.SeccompMode')),
      Profile: omitEmpty(base64Bytes),
    }),
    44,
  ),
  AppArmor: pointer(
    struct('swarm.AppArmorOpts', { Mode: always(textType('swarm.AppArmorMode')) }),
    44,
  ),
  NoNewPrivileges: always(boolType, 44),
});

export type Privileges = Partial<TypeOf<typeof privilegesType>>;

const healthcheckType = struct('v1.HealthcheckConfig', {
  Test: omitEmpty(listType(textType())),
  Interval: omitEmpty(duration),
  Timeout: omitEmpty(duration),
  StartPeriod: omitEmpty(duration),
  StartInterval: omitEmpty(duration, 44),
  Retries: omitEmpty(int64('int')),
});

const ulimitType = struct('units.Ulimit', {
  Name: always(textType()),
  Hard: always(int64()),
  Soft: always(int64()),
});

export const containerType = struct('swarm.ContainerSpec', {
  Image: always(textType()),
  Labels: omitEmpty(stringMap),
  Command: omitEmpty(listType(textType())),
  Args: omitEmpty(listType(textType())),
  Hostname: omitEmpty(textType()),
  Env: omitEmpty(listType(textType())),
  Dir: omitEmpty(textType()),
  User: omitEmpty(textType()),
  Groups: omitEmpty(listType(textType())),
  Privileges: pointer(privilegesType),
  Init: pointer(boolType),
  StopSignal: omitEmpty(textType()),
  TTY: omitEmpty(boolType),
  OpenStdin: omitEmpty(boolType),
  ReadOnly: omitEmpty(boolType),
  Mounts: omitEmpty(listType(mountType)),
  StopGracePeriod: pointer(duration),
  Healthcheck: pointer(healthcheckType),
  Hosts: omitEmpty(listType(textType())),
  DNSConfig: pointer(
    struct('swarm.DNSConfig', {
      Nameservers: omitEmpty(listType(textType())),
      Search: omitEmpty(listType(textType())),
      Options: omitEmpty(listType(textType())),
    }),
  ),
  Secrets: omitEmpty(listType(secretReferenceType, '[]*swarm.SecretReference')),
  Configs: omitEmpty(listType(configReferenceType, '[]*swarm.ConfigReference')),
  Isolation: always(textType('container.Isolation')),
  Sysctls: omitEmpty(stringMap, 40),
  CapabilityAdd: omitEmpty(listType(textType()), 41),
  CapabilityDrop: omitEmpty(listType(textType()), 41),
  Ulimits: omitEmpty(listType(ulimitType, '[]*units.Ulimit'), 41),
  OomScoreAdj: omitEmpty(int64(), 46),
});

export const pluginType = struct('runtime.PluginSpec', {
  /** Its name in the engine; the reference if absent. */
  name: omitEmpty(textType()),
  /** Its reference in a registry. */
  remote: omitEmpty(textType()),
  privileges: omitEmpty(
    listType(
      struct('runtime.PluginPrivilege', {
        name: omitEmpty(textType()),
        description: omitEmpty(textType()),
        value: omitEmpty(listType(textType())),
      }),
      '[]*runtime.PluginPrivilege',
    ),
  ),
  disabled: omitEmpty(boolType),
  env: omitEmpty(listType(textType())),
});

export const placementType = struct('swarm.Placement', {
  Constraints: omitEmpty(listType(textType())),
  Preferences: omitEmpty(
    listType(
      struct('swarm.PlacementPreference', {
        Spread: nullable(struct('swarm.SpreadOver', { SpreadDescriptor: always(textType()) })),
      }),
    ),
  ),
  MaxReplicas: omitEmpty(uint64, 40),
  Platforms: omitEmpty(
    listType(
      struct('swarm.Platform', { Architecture: omitEmpty(textType()), OS: omitEmpty(textType()) }),
    ),
  ),
});

export const restartType = struct('swarm.RestartPolicy', {
  Condition: omitEmpty(textType('swarm.RestartPolicyCondition')),
  Delay: pointer(duration),
  MaxAttempts: pointer(uint64),
  Window: pointer(duration),
});

export const updateConfigType = struct('swarm.UpdateConfig', {
  Parallelism: always(uint64),
  Delay: omitEmpty(duration),
  FailureAction: omitEmpty(textType()),
  Monitor: omitEmpty(duration),
  MaxFailureRatio: always(float32),
  Order: omitEmpty(textType()),
});
