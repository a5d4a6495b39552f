#include "plan_files/steps/file_fields.hpp"

#include <algorithm>

#include "base/external_inputs.hpp"
#include "base/file_tree.hpp"
#include "base/item_only.hpp"
#include "core/expr/file_value.hpp"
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

v1::FileRef read_fixed_input(const field& where, const local_file_finder& find) {
  constexpr std::size_t local_path_bytes_max = 4'096;
  const map_reader map{where, {"local", "$file", "bytes"}};
  if (const auto local = map.find("local")) {
    if (map.find("$file") || map.find("bytes")) refuse(*local, "cannot be combined with '$file' or 'bytes'");
    if (is_template(*local)) refuse(*local, "cannot contain an expression; pass the file with -p NAME=@PATH instead");
    if (!find) refuse(*local, "applies only to the steps of a plan file");
    const auto file = find(read_name(*local, local_path_bytes_max));
    if (!file) refuse(*local, file.failure().message);
    return *file;
  }
  v1::FileRef file;
  file.set_tree(read_text(map.require("$file")));
  file.set_bytes(static_cast<std::uint64_t>(read_integer(map.require("bytes"), 0, tree_bytes_max)));
  return file;
}

bool is_external(const field& source) {
  return source.node.is_mapping() &&
         std::ranges::any_of(source.node.entries(), [](const auto& entry) { return entry.first.text() == "external"; });
}

void read_external_input(const field& where, v1::FileInput& input) {
  const map_reader map{where, {"external", "fingerprint"}};
  const field location = map.require("external");
  if (is_template(location)) refuse(location, "cannot contain an expression; use a parameter of the type `external`");
  input.set_external(read_text(location));
  if (input.external().empty()) refuse(location, "must not be empty");
  input.set_fingerprint(read_fingerprint(map));
}

/// Reads the source of the step's last input.
void read_input_source(const field& source, const local_file_finder& find, v1::PlanStepSpec& step) {
  v1::FileInput& input = *step.mutable_task()->mutable_input_files()->rbegin();
  if (is_external(source)) {
    read_external_input(source, input);
  } else if (source.node.is_mapping()) {
    *input.mutable_file() = read_fixed_input(source, find);
  } else if (is_template(source)) {
    input.set_source(read_text(source));
    step.set_has_templates(true);
  } else {
    refuse(source,
           "must be an expression that gives a file, such as ${{ steps.build.files.app }}; pass a local file as a "
           "parameter, with -p NAME=@PATH, or write {local: PATH}");
  }
  check_so_far(source, *step.mutable_task());
}

/// `{local: PATH}` keeps a path within the plan file's folder. Other paths, and `{external: PATH}`, give their last
/// name.
std::string read_own_name(const field& source) {
  if (is_external(source))
    return name_in_location(read_text(map_reader{source, {"external", "fingerprint"}}.require("external")));
  std::string path = read_text(map_reader{source, {"local"}}.require("local"));
  while (path.ends_with('/')) path.pop_back();
  while (path.starts_with("./")) path.erase(0, 2);
  return path_fault(path).empty() ? path : expr::base_name(path);
}

void read_input_files(const field& where, const local_file_finder& find, v1::PlanStepSpec& step) {
  if (!where.node.is_list() && !is_template(where)) {
    for (const auto& [path, source] : read_entries(where)) {
      step.mutable_task()->add_input_files()->set_path(path);
      read_input_source(source, find, step);
    }
    return;
  }
  for (const field& source : where.node.is_list() ? read_items(where) : std::vector<field>{where}) {
    v1::FileInput& input = *step.mutable_task()->add_input_files();
    if (source.node.is_mapping()) {
      input.set_path(read_own_name(source));
    } else {
      input.set_keeps_name(true);
    }
    read_input_source(source, find, step);
  }
}

void read_output_path(const field& where, v1::OutputSpec& output) {
  *(is_template(where) ? output.mutable_path_template() : output.mutable_path()) = read_text(where);
}

void read_outputs(const field& where, v1::PlanStepSpec& step) {
  v1::TaskSpec& task = *step.mutable_task();
  for (const auto& [name, value] : read_entries(where)) {
    v1::OutputSpec& output = *task.add_outputs();
    output.set_name(name);
    if (value.node.is_mapping()) {
      const map_reader map{value, {"path", "glob", "optional", "always"}};
      const auto glob = map.find("glob");
      if (glob && map.find("path")) refuse(value, "give either path or glob");
      output.set_is_glob(glob.has_value());
      read_output_path(glob ? *glob : map.require("path"), output);
      if (const auto flag = map.find("optional")) output.set_is_optional(read_boolean(*flag));
      if (const auto flag = map.find("always")) output.set_is_always(read_boolean(*flag));
    } else {
      read_output_path(value, output);
    }
    if (!output.path_template().empty()) step.set_has_templates(true);
    check_so_far(value, task);
  }
}

void read_cache(const field& where, v1::TaskSpec& task) {
  if (!where.node.is_mapping()) {
    if (!read_boolean(where)) return task.clear_cache();
    task.mutable_cache();
    return;
  }
  const map_reader map{where, {"ttl", "version", "vary", "item_only"}};
  v1::CachePolicy& cache = *task.mutable_cache();
  if (const auto ttl = map.find("ttl")) cache.set_ttl_ms(read_duration_ms(*ttl));
  if (const auto version = map.find("version")) {
    if (is_template(*version)) refuse(*version, "cannot contain an expression; put the value in env instead");
    cache.set_version(read_text(*version));
  }
  if (const auto item_only = map.find("item_only"))
    cache.set_source_hash(std::string{read_boolean(*item_only) ? item_only_prefix : whole_list_prefix});
  if (const auto vary = map.find("vary")) {
    cache.clear_vary();
    for (const field& name : read_items(*vary)) {
      cache.add_vary(read_text(name));
      check_so_far(name, task);
    }
  }
}

}  // namespace

void read_file_fields(const map_reader& map, const local_file_finder& find, v1::PlanStepSpec& step) {
  if (const auto files = map.find_filled("files")) read_input_files(*files, find, step);
  if (const auto outputs = map.find_filled("outputs")) read_outputs(*outputs, step);
  if (const auto cache = map.find("cache")) read_cache(*cache, *step.mutable_task());
}

}  // namespace hive::plan_files
