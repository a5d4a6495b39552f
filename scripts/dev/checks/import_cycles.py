"""Fails if modules of the Python package import each other in a cycle. check-layers runs it.

import-linter's contracts compare packages, and miss a cycle that passes through a package's ``__init__``. Imports
inside functions and under TYPE_CHECKING count.
"""

import graphlib
import sys

import grimp  # type: ignore[import-not-found]

PACKAGE = "hive_orchestration"


def main() -> int:
    graph = grimp.build_graph(PACKAGE, cache_dir=None)
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}
    try:
        graphlib.TopologicalSorter(imports).prepare()
    except graphlib.CycleError as cycle:
        print("import cycle:", " -> ".join(reversed(cycle.args[1])))
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
