#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/packed_plan.hpp"
#include "base/result.hpp"
#include "hive/v1/api.pb.h"
#include "plan_files/local_file_finder.hpp"

namespace hive::plan_files {

/// A plan file larger than this is refused (resource_exhausted).
constexpr std::uint64_t plan_file_bytes_max = 256ULL << 20;

/// Reads a plan in YAML or JSON; the format is that of docs/reference/plan-file.md. Errors are invalid_argument, begin
/// with "file:line: path: " and carry the path as field too. Step names, needs and cycles are checked here already, so
/// that an error names its line; the node checks everything again. Takes several times the text's size in memory.
result<packed_plan> read_plan(std::string_view text, const std::string& file_name);

/// The same from a file; "-" is the standard input. not_found if it cannot be opened. A plan without a name takes the
/// file's, without extension.
result<packed_plan> read_plan_file(const std::string& path);
/// Also accepts inputs that are written as `{local: PATH}`, and asks `find` for their references.
result<packed_plan> read_plan_file(const std::string& path, const local_file_finder& find);

/// How a recorded workflow becomes a plan.
struct wfformat_options {
  /// Each step sleeps its recorded run time times this; 0..1000.
  double time_scale = 1.0;
};

/// Reads a WfFormat instance: one step of type `process` a task, that sleeps the task's recorded run time times the
/// scale. 1.5 and 1.6: named by the task's id; `parents` and `children` must tell the same edges. 1.4: named by the
/// task's name, with its id behind it if the name does not hold it; an edge may be told at one of its ends only. One
/// listed twice counts once. Errors are invalid_argument with "file: path: ".
result<packed_plan> read_wfformat(std::string_view text, const std::string& file_name, const wfformat_options& options);
result<packed_plan> read_wfformat_file(const std::string& path, const wfformat_options& options);

/// One step as the graph shows it.
struct graph_node {
  std::string name;
  std::vector<std::string> needs;
  v1::TaskState state = v1::TASK_STATE_UNSPECIFIED;  // UNSPECIFIED: no state is shown
  std::string note = {};                             // a second line: when it runs, and how many items it has
};

/// What a node of the graph says of a step besides its name. `items`: "12 items", or nothing.
std::string describe_rules(const std::string& condition, v1::StepTrigger trigger, const std::string& items);

std::vector<graph_node> graph_of(const packed_plan& plan);

/// Graphviz text: `dot -Tsvg`. States become fill colours.
std::string to_dot(const std::string& name, const std::vector<graph_node>& nodes);

/// Mermaid text, as it goes into Markdown.
std::string to_mermaid(const std::vector<graph_node>& nodes);

}  // namespace hive::plan_files
