#pragma once

#include <string>

#include "base/packed_plan.hpp"

namespace hive::plan_files {

/// Where a graph rule is broken: the step, and which of its needs (-1: the step itself).
struct graph_fault {
  int step = 0;
  int need = -1;
  std::string message;
};

/// Finds the first broken rule: duplicate names, unknown, repeated or own needs, cycles (named step by step). Fills
/// `fault` and returns false. O(steps + edges), no recursion.
bool check_graph(const packed_plan& plan, graph_fault& fault);

}  // namespace hive::plan_files
