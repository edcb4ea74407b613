/**
 * The words of which the errors of the engine, of runc and of natswarm are made. A spec often contains some of them too, as in
 * `MODE=file`. A word that is missing here costs only readability: it is redacted if the spec contains it.
 */
const vocabulary = `
  a about absolute access action add address after again agent all allocate allocated allow allowed
  already an and another any api apply archive are argument arrived as assign assigned at attach
  attached authentication available backup bad be because been before being bin bind binding bridge
  build busy but by bytes call can cannot capability certificate cgroup changing chdir check choose
  client closed code command complete config configuration connect connection connectivity
  constraint contain container context copy could create created credentials daemon data database
  deadline denied dev device dial did directory disabled disk do docker does down downtime driver
  dump during empty enabled end ended endpoint engine entries entry env environment error etc
  evaluate exceeded exec executable executing exist exists exit exited expanding expected external
  failed failure false fatal field file files filesystem find flags for format found from function
  get gone group gzip has have healthy host hostname http https id if image in index init initialize
  install installed interface internal invalid io ip is it its json keep key label large last leader left
  lib limit line list listen local lock log logger logging login longer lookup lstat manager
  manifest map matching may memory method missing mkdir mode modified more mount mounting mounts must name
  natswarm needs net network networking networks new no node nodes none not nothing null number oci
  of off on one only open operation opt option options or other out output overlay overwrite parse
  parsing passed passwd password path permission permitted pipeline placement plain plugin pool port
  proc process programming proxy pull range read refused registry release remove removed repository
  request requested require required resolve resource response restarted restic restore restored
  rootfs route run runc running runtime s secret secrets server service services set setting several
  sh shell shim signal size snapshot socket source space start started starting stat status stop
  stopped storage string subnet such supported swarm syntax sys system t takes tar target task tcp
  template text than that the there this time timed timeout tls tmp tmpfs to too true try type udp
  unable unavailable unexpected unknown unsupported up update url use user userland usr valid value
  var variable version volume volumes waiting was when which while with within without working would
  write wrong yet`;

export const commonWords: ReadonlySet<string> = new Set(vocabulary.trim().split(/\s+/));
