#include "core/scope/step_files_value.hpp"

#include <utility>

#include "core/records/record_reader.hpp"

namespace hive::core {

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
    files[one.name()] =
        expr::map{{"$file", one.file().tree()}, {"bytes", static_cast<std::int64_t>(one.file().bytes())}};
  }
  return expr::value{std::move(files)};
}

}  // namespace hive::core
