/**
 * The shell scripts that drive a guest's package manager. They work with dash and BusyBox.
 *
 * Each step has a folder with `step`, `pid`, `log`, `progress`, `report` and, once it has ended, `code`. The folders
 * are in memory, so a full disk cannot hide a result, and a reboot leaves none behind.
 */

/** `check` refreshes the package lists and reports. `list` only reports. */
export type Step = 'check' | 'list' | 'download' | 'upgrade';

const stepsFolder = '/run/ryokan-update';
export const guestLogFile = '/var/log/ryokan-update.log';

/** The exit code of a step in a guest without apt, dnf or apk. */
export const noManagerCode = 90;
/** The exit code of a check in a guest without package sources, which would otherwise seem up to date. */
export const noSourcesCode = 91;

const environment =
  'export HOME=/root LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** `upgrade` installs new dependencies, such as a kernel, but never removes a package. */
const apt = `
# needrestart would restart the unit of this script.
export DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none UCF_FORCE_CONFFOLD=1 NEEDRESTART_SUSPEND=1
# apt's own timeout does not cover the locks of the lists and the downloads.
apt_waiting() {
  for attempt in $(seq 100); do
    apt-get -q -y -o DPkg::Lock::Timeout=300 -o APT::Status-Fd=3 "$@" 2>"$d/errors" 3>"$d/progress"
    status=$?
    [ $status != 0 ] && grep -q 'Could not get lock' "$d/errors" || break
    sleep 3
  done
  cat "$d/errors"; return $status
}
apt_interrupted() { [ -n "$(ls /var/lib/dpkg/updates)" ]; }
apt_refresh() {
  apt_waiting -o APT::Update::Error-Mode=any update || return
  [ -n "$(apt-get indextargets)" ] || return ${noSourcesCode}
}
apt_list() {
  apt-get -s --with-new-pkgs upgrade >"$d/plan" && cat "$d/plan" || return
  grep -q ' 0 not upgraded' "$d/plan" || { echo @upgradable; apt list --upgradable 2>/dev/null || :; }
}
apt_download() { apt_interrupted || apt_waiting --download-only --with-new-pkgs upgrade; }
apt_upgrade() {
  ! apt_interrupted || dpkg --force-confdef --force-confold --configure -a
  apt_waiting -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold --with-new-pkgs upgrade
}`;

const dnf = String.raw`
dnf_cached() { dnf -y '--setopt=*.metadata_expire=-1' '--setopt=*.skip_if_unavailable=0' "$@"; }
dnf_refresh() {
  [ -n "$(dnf -q repolist)" ] || return ${noSourcesCode}
  dnf -y '--setopt=*.skip_if_unavailable=0' --refresh makecache
}
dnf_pending() { dnf_cached -q check-update "$@"; status=$?; [ $status = 0 ] || [ $status = 100 ]; }
dnf_list() {
  dnf_pending || return
  # Without advisories in its repositories, dnf finds no security update.
  [ -n "$(find /var/cache/dnf /var/cache/libdnf5 -name '*updateinfo*' 2>/dev/null)" ] || return 0
  echo @security; dnf_pending --security
}
dnf_download() { dnf_cached --downloadonly upgrade; }
# rpm replaces a changed configuration file unless its package says otherwise.
dnf_upgrade() {
  dnf_cached upgrade; status=$?
  sed -n 's|.* saved as \(/.*\)\.rpmsave$|\1|p' "$d/log" | while read -r file; do
    [ -f "$file" ] && [ -f "$file.rpmsave" ] && mv "$file" "$file.rpmnew" && mv "$file.rpmsave" "$file"
  done
  return $status
}`;

const apk = `
apk_refresh() {
  grep -qs '^[^#]' /etc/apk/repositories /etc/apk/repositories.d/* || return ${noSourcesCode}
  apk update --wait 300
}
apk_list() { apk upgrade --simulate; }
apk_download() { :; }
apk_upgrade() { apk upgrade --wait 300; }`;

/** Debian writes no marker for a new kernel or library, so the evidence is read directly. */
const needsReboot = String.raw`
needs_reboot() {
  [ -e /run/reboot-required ] && return
  grep -qs ' r-x. .* /\(usr/\)\{0,1\}\(s\{0,1\}bin\|lib[^/]*\)/.* (deleted)$' /proc/[0-9]*/maps && return
  [ "$type" = qemu ] || return 1
  booted=$(sed -n 's/^btime //p' /proc/stat)
  for kernel in /boot/vmlinuz-*; do
    [ -f "$kernel" ] && [ "$(stat -c %Z "$kernel")" -gt "$booted" ] && return
  done
  return 1
}`;

/** Takes the folder, the step and the type of the guest. */
export const stepScript = `
d=$1 step=$2 type=$3
${environment}
umask 022; cd /
exec </dev/null >"$d/log" 2>&1
echo $$ >"$d/pid"
${apt}${dnf}${apk}${needsReboot}
has() { command -v "$1" >/dev/null; }
report() { echo "@$manager"; "$manager"_list || return; ! needs_reboot || echo @reboot; echo @end; }
run_step() {
  if has apt-get && [ -s /var/lib/dpkg/status ]; then manager=apt
  elif has apk && [ -s /etc/apk/world ]; then manager=apk
  elif has dnf; then manager=dnf
  else return ${noManagerCode}; fi
  case $step in
    check) "$manager"_refresh && report >"$d/report" ;;
    list) report >"$d/report" ;;
    *) "$manager"_"$step" ;;
  esac
}
(run_step); code=$?
if [ $code != 0 ] || [ "$step" != list ]; then
  { tail -c 500000 ${guestLogFile}; echo "--- $step, $(date)"; cat "$d/log"; } 2>/dev/null |
    (umask 077; cat >${guestLogFile}.new) && mv ${guestLogFile}.new ${guestLogFile} && : >"$d/log"
fi
echo $code >"$d/code.new" && mv "$d/code.new" "$d/code"`;

/** The command line tells the step's process from a later one with its PID. BusyBox's grep stops at a NUL. */
const isAlive = String.raw`${environment}
is_alive() { [ -s "$1/pid" ] && cat "/proc/$(cat "$1/pid")/cmdline" 2>/dev/null | tr '\0' ' ' | grep -qF "$1"; }`;

/**
 * Takes the name of the folder, the step, the type of the guest and `stepScript`. Prints `busy` instead of starting
 * while an earlier upgrade is running. Repeating it starts no second process.
 */
export const startScript = `${isAlive}
d=${stepsFolder}/$1
[ ! -e "$d/step" ] || exit 0
for other in ${stepsFolder}/*; do
  if is_alive "$other" && grep -qx upgrade "$other/step"; then echo busy; exit 0; fi
done
umask 077
mkdir -p "$d" && printf %s "$4" >"$d/script" && echo "$2" >"$d/step" || exit
find ${stepsFolder} -mindepth 1 -maxdepth 1 -mtime +1 -exec rm -rf {} +
[ -d /run/systemd/system ] &&
  systemd-run --quiet --collect --unit "ryokan-update-$1" -p KillMode=process /bin/sh "$d/script" "$d" "$2" "$3" && exit
setsid /bin/sh "$d/script" "$d" "$2" "$3" </dev/null >/dev/null 2>&1 &`;

/**
 * Takes the name of the folder. Prints `starting`, `running SIZE PERCENT`, `ended CODE` and the report, or `lost`. The
 * states are tested in the order of their occurrence, so that a step which advances meanwhile does not seem lost.
 */
export const pollScript = String.raw`${isAlive}
d=${stepsFolder}/$1
if [ -e "$d/step" ] && [ ! -s "$d/pid" ]; then echo starting
elif is_alive "$d" && [ ! -e "$d/code" ]; then
  echo running $(cat "$d/log" "$d/errors" "$d/progress" 2>/dev/null | wc -c) \
    $(sed -n 's/^\(dl\|pm\)status:.*:\([0-9]*\)\.[0-9]*:.*/\2/p' "$d/progress" 2>/dev/null | tail -n 1)
elif [ -e "$d/code" ]; then echo ended $(cat "$d/code"); cat "$d/report" 2>/dev/null || :
else echo lost; fi`;

/** Takes the name of the folder. Keeps a log that did not fit on the disk. */
export const cleanUpScript = `[ -s "${stepsFolder}/$1/log" ] || rm -rf "${stepsFolder}/$1"`;

/** Prints the free space in /usr and /var, and apt's estimate of what an upgrade takes. */
export const spaceScript = `${environment}
df -Pk /usr; df -Pk /var
apt-get -y --print-uris --with-new-pkgs upgrade 2>/dev/null | grep -e '^Need to get' -e '^After this'; exit 0`;

export const readLogScript = `cat ${guestLogFile} ${stepsFolder}/*/log 2>/dev/null | tail -c 65536`;
