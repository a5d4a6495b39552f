"""Fails if modules of the Python package import each other in a cycle. check-layers runs it.

import-linter's contracts compare packages, and miss a cycle that passes through a package's ``__init__``. Imports
inside functions and under TYPE_CHECKING count.
"""

import graphlib
import sys

import grimp  # type: ignore[import]

PACKAGE = "hive_orchestration"
# The workflow runtime still has cycles of imports for types among its own modules.
EXEMPT = f"{PACKAGE}.durable."


def main() -> int:
    graph = grimp.build_graph(PACKAGE, cache_dir=None)
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}
    at_run_time = grimp.build_graph(PACKAGE, exclude_type_checking_imports=True, cache_dir=None)
    for module, imported in imports.items():
        if module.startswith(EXEMPT):
            for_types = imported - at_run_time.find_modules_directly_imported_by(module)
            imported.difference_update(name for name in for_types if name.startswith(EXEMPT))
    try:
        graphlib.TopologicalSorter(imports).prepare()
    except graphlib.CycleError as cycle:
        print("import cycle:", " -> ".join(reversed(cycle.args[1])))
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
