#include "core/queries/stream_places.hpp"

#include <utility>
#include <vector>

#include "base/text.hpp"
#include "core/records/key_holder_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/validation/limits.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {

std::optional<stream_place> stream_place::parse(std::string_view text) {
  constexpr std::size_t text_bytes_max = 64;
  constexpr std::string_view kinds = "ipbe";
  if (text.size() > text_bytes_max) return std::nullopt;
  const std::vector<std::string_view> parts = split(text, '-');
  if (parts.size() != 3 || parts[2].empty() || kinds.find(parts[2].front()) == std::string_view::npos)
    return std::nullopt;
  const auto task = parse_number<std::uint64_t>(parts[0]);
  const auto offset = parse_number<std::uint64_t>(parts[1]);
  const auto mark = parse_number<std::uint64_t>(parts[2].substr(1));
  if (!task || !offset || !mark) return std::nullopt;
  return stream_place{*task, *offset, static_cast<stream_place_kind>(parts[2].front()), *mark};
}

std::string stream_place::text() const {
  return std::to_string(task) + "-" + std::to_string(offset) + "-" + static_cast<char>(kind) + std::to_string(mark);
}

stream_place place_in_stream(const table_reader& tables, std::uint64_t task, const v1::TaskStatus& status,
                             std::uint64_t offset) {
  stream_place place{task, offset, stream_place_kind::in_term, 0};
  if (status.unique_while() == v1::Unique::WHILE_UNSPECIFIED) return place;
  for (const key_term& term : read_task_terms(tables, task)) {
    if (term.stream_offset <= offset) place.mark = term.order;
  }
  if (place.mark != 0) return place;
  const auto spec = views::read_spec_without_payload(tables, task);
  return {task, offset, stream_place_kind::between, spec ? last_key_order(tables, spec->unique().key()) : 0};
}

std::optional<error> check_task_or_key(std::uint64_t task, const std::string& unique_key) {
  if ((task == 0) == unique_key.empty()) return invalid_field("task_id", "give either a task or a unique key");
  const auto checked = check_text(unique_key, core_limits{}.name_bytes_max, "unique_key");
  return checked ? std::nullopt : std::optional{checked.failure()};
}

std::uint64_t find_present_holder(const table_reader& tables, std::string_view unique_key) {
  const auto now = static_cast<std::int64_t>(read_u64(tables.get(table::meta, "applied_time").value_or(""), 0));
  return read_unique_holder(tables, unique_key, now).value_or(task_id{}).value;
}

std::uint64_t find_latest_holder(const table_reader& tables, std::string_view unique_key) {
  if (const std::uint64_t holder = find_present_holder(tables, unique_key); holder != 0) return holder;
  return last_key_term(tables, unique_key).value_or(key_term{}).task;
}

result<v1::TaskStatus> read_visible_status(const table_reader& tables, std::uint64_t task) {
  auto status = views::read_status(tables, task);
  if (!status || !views::is_visible_task(tables, task, *status)) return views::no_such_task(task_id{task});
  return *std::move(status);
}

}  // namespace hive::core
