"""python3 -m sitesim: runs a command in a simulation, and shows its output as it comes."""
import argparse
import os

from harness.programs import ROOT

from . import launch


def main() -> None:
    parser = argparse.ArgumentParser(prog="python3 -m sitesim", description="Run a command in a simulation.")
    parser.add_argument("--seed", type=launch.natural, default=1)
    parser.add_argument("--keep", type=launch.real_folder, metavar="FOLDER",
                        help=f"a real folder, {launch.KEEP} inside")
    parser.add_argument("--trace", action="store_true", help="write each event to FOLDER/trace")
    parser.add_argument("command", nargs=argparse.REMAINDER, help="it runs in the repository's root, without input")
    arguments = parser.parse_args()
    if arguments.command[:1] == ["--"]:
        del arguments.command[0]
    if not arguments.command or (arguments.trace and not arguments.keep):
        parser.error("a command is needed, and --trace needs --keep")
    if reason := launch.obstacle():
        parser.exit(1, f"{reason}\n")
    if arguments.keep:
        (arguments.keep / "trace").unlink(missing_ok=True)
    command = launch.command_for(arguments.seed, arguments.command, arguments.keep, arguments.trace)
    os.chdir(ROOT)
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.execve(command[0], command, launch.environment_for(arguments.seed))


main()
