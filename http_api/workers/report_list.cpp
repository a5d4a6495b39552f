#include "http_api/workers/report_list.hpp"

#include <algorithm>
#include <string>

#include "base/errc.hpp"
#include "base/json_scanner.hpp"
#include "wire/schema/json_reader.hpp"

namespace hive::gateway {
namespace {

constexpr std::size_t reports_max = 1'000;

result<void> read_report_array(std::string_view text, v1::ReportTasksRequest& request) {
  const auto* const field =
      v1::ReportTasksRequest::descriptor()->FindFieldByNumber(v1::ReportTasksRequest::kReportsFieldNumber);
  return schema::read_json_list(text, request, *field, reports_max);
}

/// The items of the valid JSON `text`. Empty if it is not a list, or has too many.
std::vector<std::string_view> split_report_array(std::string_view text) {
  std::vector<std::string_view> items;
  if (!text.starts_with('[')) return items;
  for (std::size_t at = 0; at < text.size() && text[at] != ']'; at = skip_json_space(text, at)) {
    const auto item = take_json(text, ++at);
    if (!item || items.size() == reports_max) return {};
    items.push_back(*item);
  }
  return items;
}

/// The reader stops at the first fault, which may precede the keys that the advice depends on.
report_outline outline_of_malformed(std::string_view text) {
  report_outline outline;
  json_scanner scanner{text};
  for (json_token token = scanner.next(); token != json_token::done && token != json_token::invalid;
       token = scanner.next()) {
    if (token != json_token::key || scanner.depth() > 2) continue;
    const std::string key = json_string_value(scanner.token());
    if (scanner.depth() == 2) {
      const bool is_failure = outline.kind == v1::TaskReport::kFailed || outline.kind == v1::TaskReport::kParked;
      if (key == "is_retryable" && scanner.next() == json_token::literal)
        outline.is_retryable = is_failure && scanner.token() == "true";
      continue;
    }
    const auto* const field = v1::TaskReport::descriptor()->FindFieldByName(key);
    if (field == nullptr || field->real_containing_oneof() == nullptr) continue;
    // Generated clients write null for the kinds that they do not use.
    if (scanner.next() != json_token::literal || scanner.token() != "null")
      outline.kind = static_cast<v1::TaskReport::BodyCase>(field->number());
  }
  return outline;
}

}  // namespace

result<report_list> report_list::read(std::string_view text, v1::ReportTasksRequest& request) {
  report_list list;
  if (text.empty()) return list;
  if (const auto whole = read_report_array(text, request); !whole && !list.read_each(text, request))
    return schema::error_within("reports", whole.failure());
  list.outlines_.reserve(static_cast<std::size_t>(request.reports_size()));
  for (const v1::TaskReport& report : request.reports()) list.outlines_.push_back(outline_of(report));
  return list;
}

bool report_list::read_each(std::string_view text, v1::ReportTasksRequest& request) {
  request.clear_reports();
  const std::vector<std::string_view> items = split_report_array(text);
  if (items.size() < 2) return false;
  std::string well_formed;
  for (std::size_t i = 0; i < items.size(); ++i) {
    v1::TaskReport report;
    const auto checked = schema::read_json(items[i], report);
    if (checked) {
      well_formed.append(well_formed.empty() ? "[" : ",").append(items[i]);
      continue;
    }
    v1::TaskResultItem& refused = malformed_.emplace_back(i, v1::TaskResultItem{}).second;
    refused.set_task_id(report.task_id());
    *refused.mutable_status() = to_status(checked.failure());
    add_advice(outline_of_malformed(items[i]), refused);
  }
  // They are read again as one list, so that the limits of a request apply to their sum.
  return !well_formed.empty() && !malformed_.empty() && read_report_array(well_formed.append("]"), request);
}

bool report_list::is_complete(const v1::ReportTasksResponse& response) const {
  return malformed_.empty() && std::ranges::none_of(response.items(), needs_advice);
}

v1::ReportTasksResponse report_list::complete(const v1::ReportTasksResponse& response) const {
  v1::ReportTasksResponse whole;
  auto refused = malformed_.begin();
  const auto add_malformed = [&] {
    for (; refused != malformed_.end() && std::cmp_equal(refused->first, whole.items_size()); ++refused)
      *whole.add_items() = refused->second;
  };
  add_malformed();
  for (int i = 0; i < response.items_size(); ++i) {
    v1::TaskResultItem& item = *whole.add_items() = response.items(i);
    if (std::cmp_less(i, outlines_.size())) add_advice(outlines_[static_cast<std::size_t>(i)], item);
    add_malformed();
  }
  return whole;
}

}  // namespace hive::gateway
