"""Runs the backup log parser of Checkmk's Proxmox VE agent, and prints the last backup of each guest as JSON.

Usage: checkmk_backups.py LIBBACKUPS_PY < tasks.json

Standard input is a list of objects with `task`, an entry of the task list, and `log`, its lines as the API returns them.
Fails if the parser objects to any log.
"""

import importlib.util
import json
import sys
import types


class RejectedLogs:
    """Replaces the agent's storage, in which the parser saves only the logs that it objects to."""

    def write(self, name, content):
        sys.exit(f"{name}:\n{content}")


def load_parser(path):
    # The parser uses these parts of Checkmk only as type annotations.
    for module, names in {
        "cmk.plugins.proxmox_ve.special_agent.libproxmox": ["LogData", "ProxmoxVeAPI", "TaskInfo"],
        "cmk.server_side_programs.v1_unstable": ["Storage"],
    }.items():
        sys.modules[module] = types.ModuleType(module)
        vars(sys.modules[module]).update(dict.fromkeys(names, object))
    spec = importlib.util.spec_from_file_location("libbackups", path)
    parser = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(parser)
    return parser


def main():
    parser = load_parser(sys.argv[1])
    tasks = [
        parser.BackupTask(entry["task"], entry["log"], RejectedLogs(), strict=False, dump_logs=False)
        for entry in json.load(sys.stdin)
    ]
    json.dump(parser.collect_vm_backup_info(tasks), sys.stdout)


main()
