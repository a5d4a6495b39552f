#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.hpp"
#include "base/result.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/scans.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"
#include "hive/v1/command.pb.h"

/// What the read-only views share: typed access to single records, names of states, visibility.
namespace hive::core::views {

/// The record in a row of this table, nothing if there is no row. Throws table_error(data_loss) if it cannot be parsed.
template <class Record>
std::optional<Record> parse_record(table where, std::optional<std::string_view> value) {
  if (!value) return std::nullopt;
  return parse_row<Record>(where, *value);
}

/// The same of the row under a key.
template <class Record>
std::optional<Record> read_record(const table_reader& tables, table where, std::string_view key_bytes) {
  return parse_record<Record>(where, tables.get(where, key_bytes));
}

/// In table::array_value the spec that items share stands behind their values, under this index.
constexpr std::uint32_t shared_spec_index = ~std::uint32_t{0};
inline std::optional<v1::TaskSpec> read_shared_spec(const table_reader& tables, std::uint64_t array) {
  return read_record<v1::TaskSpec>(tables, table::array_value, key{}.u64(array).u32(shared_spec_index));
}
/// In the row of a spec whose payload stands in table::task_payload: the field with no bytes, which protobuf never
/// writes.
inline constexpr std::string_view payload_mark{"\x1a\0", 2};
static_assert(payload_mark[0] == (v1::TaskSpec::kPayloadFieldNumber << 3 | 2));
/// Where the payload stands in a serialized spec, with its tag and length; empty: there is none.
std::string_view find_payload(std::string_view row);
/// An item has the spec that all of its array share, unless templates have made one of its own.
std::optional<v1::TaskSpec> read_spec(const table_reader& tables, std::uint64_t id);
/// The same without the payload, of which nothing is read: a list of tasks takes as long, however large they are.
std::optional<v1::TaskSpec> read_spec_without_payload(const table_reader& tables, std::uint64_t id);
inline std::optional<v1::TaskStatus> read_status(const table_reader& tables, std::uint64_t id) {
  return read_record<v1::TaskStatus>(tables, table::task_status, key{}.u64(id));
}
inline std::optional<v1::PlanSpec> read_plan(const table_reader& tables, std::uint64_t id) {
  return read_record<v1::PlanSpec>(tables, table::plan, key{}.u64(id));
}
inline std::optional<v1::PlanStatus> read_plan_status(const table_reader& tables, std::uint64_t id) {
  return read_record<v1::PlanStatus>(tables, table::plan_status, key{}.u64(id));
}
inline std::optional<v1::PlanStep> read_step(const table_reader& tables, std::uint64_t plan, std::uint32_t index) {
  return read_record<v1::PlanStep>(tables, table::plan_step, key{}.u64(plan).u32(index));
}
inline std::optional<v1::Worker> read_worker(const table_reader& tables, std::uint64_t id) {
  return read_record<v1::Worker>(tables, table::worker, key{}.u64(id));
}
inline std::optional<v1::Signature> read_signature(const table_reader& tables, std::uint32_t id) {
  return read_record<v1::Signature>(tables, table::signature, key{}.u32(id));
}

/// "queued", "plan_paused": the enum's name without its prefix, in lower case.
std::string name_of(v1::TaskState state);
std::string name_of(v1::Reason reason);
std::string name_of(v1::PlanState state);
std::string name_of(v1::WorkerState state);

bool is_final_state(v1::TaskState state);
bool is_final_state(v1::PlanState state);

/// A staged plan, and one that is on its way out, is seen by nobody.
bool is_visible_plan(const v1::PlanStatus& status);
/// False for the steps of such a plan, and for the parent of a plan that is being purged.
bool is_visible_task(const table_reader& tables, std::uint64_t id, const v1::TaskStatus& status);

/// A task that stands for one item of an array.
inline bool is_item(const v1::TaskStatus& status) { return status.array_id() != 0 && !status.is_array(); }

/// What the views say when an id leads nowhere.
error no_such_task(task_id id);
error no_such_plan(plan_id id);

/// The caller's limit, `standard` for 0. invalid_argument above `limit_max`, in field "limit".
result<std::uint32_t> checked_limit(std::uint32_t limit, std::uint32_t standard, std::uint32_t limit_max,
                                    const std::string& field = "limit");

/// A step as clients see it, without the names of its needs.
v1::StepView make_step_view(std::uint64_t id, const v1::PlanStep& step, const v1::TaskSpec& spec,
                            const v1::TaskStatus& status);

}  // namespace hive::core::views
