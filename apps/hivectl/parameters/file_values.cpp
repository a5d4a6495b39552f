#include "apps/hivectl/parameters/file_values.hpp"

#include <algorithm>
#include <functional>
#include <iostream>
#include <system_error>
#include <utility>
#include <vector>

#include "apps/hivectl/output/terminal_text.hpp"
#include "apps/hivectl/output/transfer_line.hpp"
#include "apps/hivectl/parameters/column_names.hpp"
#include "apps/hivectl/parameters/external_values.hpp"
#include "apps/hivectl/parameters/sample_sheet.hpp"
#include "apps/hivectl/parameters/sheet_cells.hpp"
#include "base/argument_limits.hpp"
#include "base/file_tree.hpp"
#include "base/utf8.hpp"
#include "core/expr/text_template.hpp"
#include "core/plan_validation/plan_parameters.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::hivectl {
namespace {

using core::in_quotes;

bool is_used_as_file(const packed_plan& plan, const std::string& parameter) {
  const auto names_it = [wanted = std::vector<std::string>{"params", parameter}](const std::string& text) {
    const auto parsed = expr::text_template::parse(text);
    return parsed && parsed->only_expression() != nullptr && std::ranges::count(parsed->references(), wanted) != 0;
  };
  for (std::size_t i = 0; i < plan.size(); ++i) {
    const v1::PlanStepSpec step = plan.step(i);
    const auto& inputs = step.task().input_files();
    if (std::ranges::any_of(inputs, [&](const v1::FileInput& input) { return names_it(input.source()); })) return true;
    const std::string& items = step.task().fan_out().items();
    if (!inputs.empty() && items.starts_with('"') && names_it(items.substr(1, items.size() - 2))) return true;
  }
  return false;
}

plan_files::json reference_json(const std::string& tree, std::uint64_t bytes) {
  return {{"$file", tree}, {"bytes", bytes}};
}

/// Gives a reference the last name in `path`, unless JSON cannot hold that name or a schedule would evaluate it.
void add_file_name(const std::filesystem::path& path, plan_files::json& reference) {
  std::error_code unknown;
  const std::filesystem::path whole = std::filesystem::absolute(path, unknown).lexically_normal();
  const std::string name = (whole.has_filename() ? whole : whole.parent_path()).filename().string();
  if (is_utf8(name) && name.find("${{") == std::string::npos) reference["name"] = name;
}

struct path_cell {
  plan_files::json* value;
  std::filesystem::path path;
  std::string place;  // for errors
};

/// Names a record in an error.
using record_namer = std::function<std::string(std::size_t index)>;

error missing_path(const path_cell& cell, const std::string& written, const std::error_code& why) {
  const char* const advice = written.find("://") != std::string::npos
                                 ? "; a file column takes local paths, not URLs, so use the type `external`"
                             : written.find('\\') != std::string::npos ? "; separate folders with '/'"
                             : written.starts_with('~')                ? "; '~' is not expanded"
                             : written.starts_with('/')                ? ""
                                                        : "; a path is relative to the file that contains it";
  return {errc::not_found, cell.place + ": cannot read " + cell.path.string() + ": " + why.message() + advice, {}};
}

/// Checks that the files exist, and puts stand-ins of the right length in their places.
result<std::vector<path_cell>> take_path_cells(const v1::PlanParameter& parameter, const std::filesystem::path& folder,
                                               const record_namer& name_of_record, plan_files::json& records) {
  const std::string any_hash = sha256_hex({});
  std::vector<path_cell> cells;
  for (std::size_t i = 0; i < records.size(); ++i) {
    for (const v1::ParameterColumn& column : parameter.columns()) {
      const auto value = records[i].find(column.name());
      if (value == records[i].end()) continue;
      const bool is_text =
          column.type() == v1::ParameterColumn::TYPE_STRING || column.type() == v1::ParameterColumn::TYPE_UNSPECIFIED;
      if (is_text && value->is_binary()) *value = plan_files::plain_text(*value);  // `id: 7` in YAML
      if (column.type() != v1::ParameterColumn::TYPE_FILE || !value->is_string()) continue;
      const auto written = value->get<std::string>();
      *value = nullptr;
      if (written.empty()) continue;
      path_cell cell{&*value, folder / written, name_of_record(i) + ": column " + in_quotes(column.name())};
      std::error_code why;
      const auto facts = std::filesystem::status(cell.path, why);
      if (why && column.is_optional() && written == missing_value_mark) continue;
      if (why) return missing_path(cell, written, why);
      *value = reference_json(any_hash, is_regular_file(facts) ? file_size(cell.path, why) : 0);
      cells.push_back(std::move(cell));
      if (cells.size() * any_hash.size() > plan_arguments_bytes_max) return cells;  // the caller refuses these
    }
  }
  return cells;
}

/// Hashing can take hours, so a missing file or an oversized list is reported first.
result<void> resolve_file_columns(const v1::PlanParameter& parameter, const std::filesystem::path& folder,
                                  const record_namer& name_of_record, local_files& files, plan_files::json& records) {
  if (auto resolved = resolve_external_values(parameter, folder, records); !resolved) return resolved;
  const auto cells = take_path_cells(parameter, folder, name_of_record, records);
  if (!cells) return cells.failure();
  for (const path_cell& cell : *cells) add_file_name(cell.path, *cell.value);
  if (plan_files::json_text(records).size() > plan_arguments_bytes_max) {
    return error{errc::invalid_argument,
                 "the " + std::to_string(records.size()) + " records of " + in_quotes(parameter.name()) +
                     " exceed 8 MiB; split them between several plans",
                 {}};
  }
  const transfer_line progress;
  for (std::size_t number = 0; const path_cell& cell : *cells) {
    progress.show("reading file " + std::to_string(++number) + " of " + std::to_string(cells->size()));
    const auto file = files.add(cell.path, /*is_for_plan=*/true);
    if (!file) return error{file.failure().code, cell.place + ": " + file.failure().message, {}};
    cell.value->update(reference_json(file->tree(), file->bytes()));
  }
  return {};
}

void escape_cell_templates(plan_files::json& record) {
  constexpr std::string_view opening = "${{";
  for (plan_files::json& cell : record) {
    if (!cell.is_string()) continue;
    std::string escaped;
    std::string_view rest = cell.get_ref<const std::string&>();
    for (std::size_t at = rest.find(opening); at != std::string_view::npos; at = rest.find(opening)) {
      escaped.append(rest.substr(0, at)).append("$").append(opening);
      rest.remove_prefix(at + opening.size());
    }
    cell = escaped.append(rest);
  }
}

result<void> resolve_sheet(const v1::PlanParameter& parameter, const std::filesystem::path& path, bool is_for_schedule,
                           local_files& files, plan_files::json& value) {
  auto sheet = read_sample_sheet(path.string(), parameter);
  const std::string place = path.string() + ": ";
  if (!sheet) return error{sheet.failure().code, place + sheet.failure().message, {}};
  for (const std::string& line : sheet->warnings) std::cerr << "warning: " << one_line(place + line) << "\n";
  if (!sheet->note.empty()) std::cerr << "note: " << one_line(place + sheet->note) << "\n";
  value = std::move(sheet->records);
  const auto line_of = [&](std::size_t i) { return place + "line " + std::to_string(sheet->lines[i]); };
  std::error_code unknown;  // a pipe has no folder
  const bool has_folder = is_regular_file(path, unknown) && path != "/dev/stdin";
  auto resolved = resolve_file_columns(parameter, has_folder ? path.parent_path() : "", line_of, files, value);
  if (is_for_schedule) std::for_each(value.begin(), value.end(), escape_cell_templates);
  return resolved;
}

result<void> check_path_as_text(const v1::PlanParameter& parameter, const std::string& text) {
  const std::string problem =
      "parameter " + in_quotes(parameter.name()) + ": " + in_quotes(text) +
      " names a file, but is passed as text; declare `type: object` to upload it, or `type: list` for a sheet";
  // A plan must still be able to take any text.
  if (parameter.type() != v1::PlanParameter::TYPE_STRING) return error{errc::invalid_argument, problem, {}};
  std::cerr << "warning: " << one_line(problem) << "\n";
  return {};
}

/// The check of the parameter's type would refuse a bare path too, but without saying what to write.
result<void> check_not_a_bare_path(const v1::PlanParameter& parameter, const std::filesystem::path& folder,
                                   const std::string& text) {
  const auto type = core::type_of(parameter);
  if (type != v1::PlanParameter::TYPE_OBJECT && type != v1::PlanParameter::TYPE_LIST) return {};
  std::error_code unknown;
  if (text.empty() || !exists(folder / text, unknown) || plan_files::read_exact_json(text)) return {};
  return error{errc::invalid_argument,
               "parameter " + in_quotes(parameter.name()) + ": to pass this file, write " + in_quotes("@" + text),
               {}};
}

}  // namespace

result<void> resolve_file_values(const packed_plan& plan, v1::PlanParameter& parameter, const value_origin& origin,
                                 local_files& files, plan_files::json& value) {
  if (parameter.external() != v1::FINGERPRINT_UNSPECIFIED)
    return resolve_external_values(parameter, origin.folder, value);
  if (value.is_array()) {
    const auto warnings = match_record_columns(parameter, value);
    if (!warnings) return warnings.failure();
    for (const std::string& line : *warnings) std::cerr << "warning: " << one_line(line) << "\n";
    const auto index_of = [&](std::size_t i) { return parameter.name() + "[" + std::to_string(i) + "]"; };
    return resolve_file_columns(parameter, origin.folder, index_of, files, value);
  }
  const std::string text = value.is_string() ? value.get<std::string>() : std::string{};
  if (parameter.is_secret()) return {};
  if (!text.starts_with('@')) return check_not_a_bare_path(parameter, origin.folder, text);
  const std::filesystem::path path = text.size() == 1 ? "" : origin.folder / text.substr(1);
  if (core::type_of(parameter) == v1::PlanParameter::TYPE_UNSPECIFIED && is_used_as_file(plan, parameter.name()))
    parameter.set_type(v1::PlanParameter::TYPE_OBJECT);
  const auto type = core::type_of(parameter);
  if (type == v1::PlanParameter::TYPE_LIST) return resolve_sheet(parameter, path, origin.is_for_schedule, files, value);
  if (type != v1::PlanParameter::TYPE_OBJECT) {
    std::error_code unknown;
    return exists(path, unknown) ? check_path_as_text(parameter, text) : result<void>{};
  }
  const auto file = files.add(path, /*is_for_plan=*/true);
  if (!file) return file.failure();
  value = reference_json(file->tree(), file->bytes());
  add_file_name(path, value);
  return {};
}

}  // namespace hive::hivectl
