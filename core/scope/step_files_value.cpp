#include "core/scope/step_files_value.hpp"

#include <string>
#include <utility>

#include "core/expr/file_value.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {
namespace {

/// A folder that hive has put together, from matches or from items, is named after its output.
std::string name_of_output(const v1::NamedFile& made, const v1::TaskSpec& spec, bool is_array) {
  if (!made.file_name().empty()) return made.file_name();
  for (const v1::OutputSpec& output : spec.outputs()) {
    if (output.name() == made.name() && !is_array && !output.is_glob()) return expr::base_name(output.path());
  }
  return expr::base_name(made.name());
}

}  // namespace

result<expr::value> files_of_step(const table_reader& tables, task_id id, const v1::TaskStatus& status,
                                  expr::budget& cost) {
  constexpr std::uint64_t work_a_record = 20;
  expr::map files;
  const v1::TaskSpec spec = views::read_spec_without_payload(tables, id.value).value_or(v1::TaskSpec{});
  for (const v1::OutputSpec& output : spec.outputs()) files[output.name()] = {};
  const auto left = views::is_final_state(status.state())
                        ? views::read_record<v1::TaskResult>(tables, table::task_result, key{}.u64(id.value))
                        : std::nullopt;
  if (!cost.spend(2 * work_a_record)) return expr::out_of_work(cost);
  if (!left) return expr::value{std::move(files)};
  for (const v1::NamedFile& one : left->files()) {
    if (one.name().empty()) continue;
    if (!one.has_file() && !one.gather_error().empty()) {
      return error{errc::resource_exhausted,
                   "cannot be read: the items' outputs '" + one.name() + "' were not gathered: " + one.gather_error(),
                   {}};
    }
    if (!one.has_file()) {
      return error{errc::resource_exhausted,
                   "cannot be read: the items' outputs '" + one.name() + "' exceed 10000 paths or 100 GiB together",
                   {}};
    }
    expr::map file{{"$file", one.file().tree()}, {"bytes", static_cast<std::int64_t>(one.file().bytes())}};
    file["name"] = name_of_output(one, spec, status.is_array());
    files[one.name()] = std::move(file);
  }
  return expr::value{std::move(files)};
}

}  // namespace hive::core
