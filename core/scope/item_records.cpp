#include "core/scope/item_records.hpp"

#include <algorithm>
#include <utility>

#include "core/expr/json.hpp"
#include "core/expr/key_order.hpp"
#include "core/records/record_reader.hpp"
#include "core/scope/step_output.hpp"

namespace hive::core {

item_records::item_records(const table_reader& tables, std::uint64_t array)
    : tables_(tables), array_(array), row_(read_array(tables, array)), items_(tables, array, row_) {
  // Of the array itself: the signature by which workers found its items may have been given to others since.
  const auto head = views::read_status(tables, row_.task_id());
  auto signature = head ? views::read_signature(tables, head->signature_id()) : std::nullopt;
  if (signature) type_ = std::move(*signature->mutable_type());
}

result<expr::value> item_records::record(std::uint32_t index, expr::budget& cost, std::uint64_t decoded_bytes_max) {
  const std::uint64_t id = array_ + index;
  const auto status = index < row_.next() ? views::read_status(tables_, id) : std::nullopt;
  if (!status || !views::is_final_state(status->state())) return expr::value{};
  expr::map record{{"attempt", std::int64_t{status->attempt()}},
                   {"exit_code", expr::value{}},
                   {"item", item(index)},
                   {"json", expr::value{}},
                   {"output", expr::value{}},
                   {"state", views::name_of(status->state())}};
  if (row_.has_names()) record["name"] = names_.at(index);
  const auto left = status->has_result()
                        ? views::read_record<v1::TaskResult>(tables_, table::task_result, key{}.u64(id))
                        : std::nullopt;
  if (left) {
    const auto own = row_.are_items_queued() ? views::read_signature(tables_, status->signature_id()) : std::nullopt;
    step_output output = read_all_output(*left, own ? own->type() : type_, cost);
    if (output.is_decoded && output.output.bytes() + output.json.bytes() > decoded_bytes_max &&
        output.failure.empty()) {
      output.output = output.json = {};
      output.failure = "does not fit in an expression; read it from the step's input file";
    }
    if (!output.failure.empty() && status->state() == v1::TASK_STATE_COMPLETED) {
      const std::string why = "the output of item " + item_label(tables_, array_, index) + " " + output.failure;
      record["output_error"] = why;
      output.output = expr::value::unreadable(why);
      if (!output.is_binary) output.json = output.output;
    }
    record["exit_code"] = std::move(output.exit_code);
    record["json"] = std::move(output.json);
    record["output"] = std::move(output.output);
  }
  if (cost.work_left == 0) return expr::out_of_work(cost);
  return expr::value{std::move(record)};
}

std::uint32_t item_records::append_lines(std::uint32_t first, std::size_t bytes_max, std::string& lines,
                                         expr::budget& cost) {
  const expr::key_order_scope key_order;
  std::uint32_t index = first;
  for (; index < count() && lines.size() < bytes_max; ++index) {
    const auto made = record(index, cost);
    if (!made) break;
    lines += expr::write_json(*made);
    lines += '\n';
  }
  return index;
}

}  // namespace hive::core
