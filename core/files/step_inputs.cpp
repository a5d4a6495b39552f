#include "core/files/step_inputs.hpp"

#include <algorithm>
#include <cstddef>
#include <set>

#include "base/file_tree.hpp"
#include "base/worker_features.hpp"
#include "core/expr/file_value.hpp"
#include "core/expr/text_template.hpp"
#include "core/files/declared_files.hpp"
#include "core/scope/fingerprints.hpp"
#include "core/validation/file_fields.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

constexpr int filled_inputs_max = 4'096;

result<void> set_input(const context& on, const v1::TaskSpec& spec, const expr::value& value, const std::string& field,
                       v1::FileInput& input) {
  if (const known_inputs known{on.tables, value.is_string() ? spec.plan_id() : 0}; !known.empty()) {
    if (!known.covers(value.as_string()))
      return invalid_field(field,
                           in_quotes(value.as_string()) + " is only text; declare it, or its folder, as `external`");
    // The same step would get a file for a path, and a scan of its folder would silently miss the URL.
    if (is_url(value.as_string())) {
      const std::string url = shown_location(value.as_string());
      return invalid_field(field, in_quotes(url) +
                                      " is a URL, so it cannot appear as a file; write its parameter or column in the "
                                      "command, as in curl -fLO ${{ item.reads }}");
    }
    input.set_external(value.as_string());
    return check_external_link(spec, input.external(), field);
  }
  auto file = find_file(on, value, field);
  if (!file) return file.failure();
  *input.mutable_file() = *std::move(file);
  return {};
}

result<void> add_derived_input(v1::FileInput input, const std::string& field, v1::TaskSpec& spec) {
  if (const std::string fault = path_fault(input.path()); !fault.empty())
    return invalid_field(field, "the path " + in_quotes(input.path()) + " " + fault + "; rename the file");
  if (spec.input_files_size() >= filled_inputs_max) {
    return invalid_field(
        field, "a step can have at most " + std::to_string(filled_inputs_max) + " input files; pass a folder instead");
  }
  input.set_is_derived(true);
  *spec.add_input_files() = std::move(input);
  return {};
}

/// Puts files under their own names into `folder`, which is empty or ends with a slash.
result<void> add_listed_inputs(const context& on, const expr::list& files, const std::string& folder,
                               const std::string& field, v1::TaskSpec& spec) {
  std::set<std::string> taken;
  for (const v1::FileInput& other : spec.input_files()) taken.insert(other.path().substr(0, other.path().find('/')));
  for (const expr::value& file : files) {
    if (file.is_null()) continue;
    v1::FileInput input;
    if (auto set = set_input(on, spec, file, field, input); !set) return set;
    const std::string name = file.is_string() ? name_in_location(file.as_string()) : expr::file_name_of(file);
    if (name.empty()) return invalid_field(field, "a file has no name; give it a path, as in files: {PATH: FILE}");
    input.set_path(folder + name);
    if (!taken.insert(input.path()).second) {
      return invalid_field(field, "two files are named " + in_quotes(name) +
                                      "; write them in the command instead, where each gets a folder of its own");
    }
    if (auto added = add_derived_input(std::move(input), field, spec); !added) return added;
  }
  return {};
}

}  // namespace

result<v1::FileRef> find_file(const context& on, const expr::value& reference, const std::string& field) {
  const expr::value hash = reference.member("$file");
  if (!hash.is_string())
    return invalid_field(field, "must be a file, such as steps.NAME.files.OUTPUT, got " +
                                    std::string{reference.type_name()} +
                                    " (-p NAME=@PATH uploads a parameter that has `type: object`)");
  return find_declared_file(on, hash.as_string(), field);
}

result<void> fill_input_files(const context& on, expr::scope& names, expr::budget& cost, v1::TaskSpec& spec) {
  const int written = spec.input_files_size();
  for (int i = 0; i < written; ++i) {
    v1::FileInput& input = *spec.mutable_input_files(i);
    if (input.source().empty()) continue;
    const std::string field = input.keeps_name() ? "files" : "files." + input.path();
    const auto source = expr::text_template::parse(input.source());
    const auto value = source ? source->evaluate(names, cost) : result<expr::value>{source.failure()};
    if (!value) return error{value.failure().code, value.failure().message, field};
    input.clear_file();
    input.clear_external();
    if (value->is_null()) continue;
    result<void> filled;
    if (input.keeps_name()) {
      filled = add_listed_inputs(on, value->is_list() ? value->as_list() : expr::list{*value}, "", field, spec);
    } else if (value->is_list()) {
      filled = add_listed_inputs(on, value->as_list(), input.path() + "/", field, spec);
    } else {
      filled = set_input(on, spec, *value, field, input);
    }
    if (!filled) return filled;
  }
  return {};
}

result<void> check_derived_inputs(const v1::TaskSpec& filled) {
  for (const v1::FileInput& input : filled.input_files()) {
    if (!input.is_derived()) continue;
    const auto output = std::ranges::find(filled.outputs(), input.path(), &v1::OutputSpec::path);
    if (output == filled.outputs().end()) continue;
    const char* advice = ", or write files: {PATH: FILE} to change the file in place";
    if (!input.external().empty()) {
      advice = std::ranges::count(filled.worker_features(), worker_feature::guarded_inputs) != 0
                   ? ". For a single file, files: {PATH: FILE} gives a copy that the step may change"
                   : ", because writing to this link would change the external input itself";
    }
    return invalid_field("files", in_quotes(input.path()) + " is also the path of the output " +
                                      in_quotes(output->name()) + "; rename the output" + advice);
  }
  return {};
}

command_scope::command_scope(const context& on, expr::scope& names, v1::TaskSpec& spec)
    : on_(on), names_(names), spec_(spec) {
  // With "./", no name is taken for an option, or for a program on the PATH.
  for (const v1::FileInput& input : spec.input_files()) {
    if (input.has_file()) paths_.try_emplace({input.file().tree(), expr::base_name(input.path())}, "./" + input.path());
  }
}

result<expr::value> command_scope::with_paths(const expr::value& what, expr::budget& cost) {
  if (!what.is_list() && !what.is_map()) return what;
  if (!cost.spend_bytes(what.bytes())) return expr::out_of_work(cost);
  return replace_files(what);
}

// NOLINTNEXTLINE(misc-no-recursion): the depth of a value is bounded
result<expr::value> command_scope::replace_files(const expr::value& what) {
  if (expr::is_file(what)) return path_of(what);
  if (what.is_list()) {
    expr::list elements;
    for (const expr::value& element : what.as_list()) {
      auto replaced = replace_files(element);
      if (!replaced) return replaced;
      elements.push_back(*std::move(replaced));
    }
    return expr::value{std::move(elements)};
  }
  if (!what.is_map()) return what;
  expr::map members;
  for (const auto& [name, member] : what.as_map()) {
    auto replaced = replace_files(member);
    if (!replaced) return replaced;
    members[name] = *std::move(replaced);
  }
  return expr::value{std::move(members), what.key_order()};
}

/// The folder is named by the content. Files of one name thus never meet, and a path is the same in every run.
result<expr::value> command_scope::path_of(const expr::value& file) {
  constexpr std::size_t folder_digits = 16;
  const std::string tree = file.member("$file").as_string();
  std::string name = expr::file_name_of(file);
  if (name.empty()) name = "content";
  if (const auto known = paths_.find({tree, name}); known != paths_.end()) return expr::value{known->second};
  const std::string path = ".hive-files/" + tree.substr(0, folder_digits) + "/" + name;
  v1::FileInput input;
  input.set_path(path);
  if (const auto set = set_input(on_, spec_, file, {}, input); !set) return set.failure();
  if (const auto added = add_derived_input(std::move(input), {}, spec_); !added) return added.failure();
  paths_[{tree, name}] = path;
  return expr::value{path};
}

}  // namespace hive::core
