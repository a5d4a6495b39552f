#include "http_api/workers/report_parts.hpp"

#include <cstddef>
#include <memory>
#include <utility>

namespace hive::gateway {
namespace {

/// Every node accepts a message of this size. A larger report is sent alone.
constexpr std::size_t report_part_bytes_max = 1'000'000;

/// The callback of the part under way keeps it alive.
struct report_batch {
  v1::ReportTasksRequest head;  // without the reports
  google::protobuf::RepeatedPtrField<v1::TaskReport> reports;
  reports_sender send;
  reports_callback done;
  v1::ReportTasksResponse response;  // has an item for each report that was sent
};

void send_next_part(const std::shared_ptr<report_batch>& batch) {
  v1::ReportTasksRequest part = batch->head;
  std::size_t bytes = 0;
  for (int i = batch->response.items_size(); i < batch->reports.size(); ++i) {
    bytes += batch->reports[i].ByteSizeLong();
    if (!part.reports().empty() && bytes > report_part_bytes_max) break;
    part.add_reports()->Swap(&batch->reports[i]);
  }
  if (part.reports().empty()) return batch->done(std::move(batch->response));
  const int count = part.reports_size();
  const auto task = part.reports(0).task_id();
  batch->send(std::move(part), [batch, count, task](const result<v1::ReportTasksResponse>& reply) {
    if (reply && reply->items_size() == count) {
      batch->response.MergeFrom(*reply);
    } else if (!reply && count == 1 && reply.failure().code == errc::invalid_argument) {
      v1::TaskResultItem& refused = *batch->response.add_items();
      refused.set_task_id(task);
      *refused.mutable_status() = to_status(reply.failure());
    } else {
      return batch->done(reply ? error{errc::internal, "the node's response has the wrong number of items", {}}
                               : reply.failure());
    }
    send_next_part(batch);
  });
}

}  // namespace

void send_reports_in_parts(v1::ReportTasksRequest batch, reports_sender send, reports_callback done) {
  if (batch.reports_size() <= 1 || batch.ByteSizeLong() <= report_part_bytes_max)
    return send(std::move(batch), std::move(done));
  const auto parts = std::make_shared<report_batch>();
  parts->reports.Swap(batch.mutable_reports());
  parts->head = std::move(batch);
  parts->send = std::move(send);
  parts->done = std::move(done);
  send_next_part(parts);
}

}  // namespace hive::gateway
