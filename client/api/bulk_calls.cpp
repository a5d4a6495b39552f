#include <utility>

#include "client/calls/single_call.hpp"
#include "client/client.hpp"

namespace hive {
namespace {

constexpr auto its_change = [](auto& response) { return std::move(*response.mutable_change()); };

}  // namespace

async_client::future<v1::BulkChange> async_client::start_bulk_change(v1::BulkChange change) {
  v1::StartBulkChangeRequest request;
  *request.mutable_change() = std::move(change);
  return ask_for(*channel_, std::move(request), its_change);
}
async_client::future<v1::BulkChange> async_client::stop_bulk_change(std::uint64_t id) {
  v1::StopBulkChangeRequest request;
  request.set_id(id);
  return ask_for(*channel_, std::move(request), its_change);
}
async_client::future<v1::BulkChange> async_client::get_bulk_change(std::uint64_t id) {
  v1::GetBulkChangeRequest request;
  request.set_id(id);
  return ask_for(*channel_, std::move(request), its_change);
}
async_client::future<v1::ListBulkChangesResponse> async_client::list_bulk_changes(v1::ListBulkChangesRequest request) {
  return ask(*channel_, std::move(request));
}

result<v1::BulkChange> client::start_bulk_change(v1::BulkChange change) {
  return async().start_bulk_change(std::move(change)).get();
}
result<v1::BulkChange> client::stop_bulk_change(std::uint64_t id) { return async().stop_bulk_change(id).get(); }
result<v1::BulkChange> client::get_bulk_change(std::uint64_t id) { return async().get_bulk_change(id).get(); }
result<v1::ListBulkChangesResponse> client::list_bulk_changes(v1::ListBulkChangesRequest request) {
  return async().list_bulk_changes(std::move(request)).get();
}

}  // namespace hive
