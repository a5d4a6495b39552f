#include "plan_files/steps/file_fields.hpp"

#include "base/file_tree.hpp"
#include "core/validation/file_fields.hpp"
#include "core/validation/text_rules.hpp"
#include "plan_files/steps/rule_fields.hpp"
#include "plan_files/yaml/yaml_json.hpp"

namespace hive::plan_files {
namespace {

/// Applies the node's own rules after each entry, so that an error has the entry's line.
void check_so_far(const field& where, v1::TaskSpec& task) {
  if (const auto checked = core::normalize_file_fields(task, {}); !checked)
    refuse(where, core::without_own_name(checked.failure()).message);
}

void read_input_files(const field& where, v1::PlanStepSpec& step) {
  v1::TaskSpec& task = *step.mutable_task();
  for (const auto& [path, source] : read_entries(where)) {
    v1::FileInput& input = *task.add_input_files();
    input.set_path(path);
    if (source.node.is_mapping()) {
      const map_reader reference{source, {"$file", "bytes"}};
      input.mutable_file()->set_tree(read_text(reference.require("$file")));
      input.mutable_file()->set_bytes(
          static_cast<std::uint64_t>(read_integer(reference.require("bytes"), 0, tree_bytes_max)));
    } else if (is_template(source)) {
      input.set_source(read_text(source));
      step.set_has_templates(true);
    } else {
      refuse(source,
             "must be an expression that gives a file, such as ${{ steps.build.files.app }}; pass a local file as a "
             "parameter, with -p NAME=@PATH");
    }
    check_so_far(source, task);
  }
}

void read_outputs(const field& where, v1::TaskSpec& task) {
  for (const auto& [name, value] : read_entries(where)) {
    v1::OutputSpec& output = *task.add_outputs();
    output.set_name(name);
    if (value.node.is_mapping()) {
      const map_reader map{value, {"path", "optional", "always"}};
      output.set_path(read_text(map.require("path")));
      if (const auto flag = map.find("optional")) output.set_is_optional(read_boolean(*flag));
      if (const auto flag = map.find("always")) output.set_is_always(read_boolean(*flag));
    } else {
      output.set_path(read_text(value));
    }
    check_so_far(value, task);
  }
}

void read_cache(const field& where, v1::TaskSpec& task) {
  if (!where.node.is_mapping()) {
    if (read_boolean(where)) task.mutable_cache();
    return;
  }
  const map_reader map{where, {"ttl", "version"}};
  v1::CachePolicy& cache = *task.mutable_cache();
  if (const auto ttl = map.find("ttl")) cache.set_ttl_ms(read_duration_ms(*ttl));
  if (const auto version = map.find("version")) {
    if (is_template(*version)) refuse(*version, "cannot contain an expression; put the value in env instead");
    cache.set_version(read_text(*version));
  }
}

}  // namespace

void read_file_fields(const map_reader& map, v1::PlanStepSpec& step) {
  if (const auto files = map.find_filled("files")) read_input_files(*files, step);
  if (const auto outputs = map.find_filled("outputs")) read_outputs(*outputs, *step.mutable_task());
  if (const auto cache = map.find("cache")) read_cache(*cache, *step.mutable_task());
}

}  // namespace hive::plan_files
