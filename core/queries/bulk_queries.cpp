#include "core/queries/queries.hpp"
#include "core/records/record_reader.hpp"

namespace hive::core {

using namespace views;

result<v1::GetBulkChangeResponse> get_bulk_change(const table_reader& tables, const v1::GetBulkChangeRequest& request) {
  auto change = read_record<v1::BulkChange>(tables, table::bulk_change, key{}.u64(request.id()));
  if (!change) return error{errc::not_found, "there is no bulk change " + std::to_string(request.id()), "id"};
  v1::GetBulkChangeResponse response;
  response.mutable_change()->Swap(&*change);
  return response;
}

result<v1::ListBulkChangesResponse> list_bulk_changes(const table_reader& tables,
                                                      const v1::ListBulkChangesRequest& request) {
  const auto limit = checked_limit(request.limit(), 100, 1000);
  if (!limit) return limit.failure();
  v1::ListBulkChangesResponse response;
  const std::string before{request.older_than() == 0 ? std::string_view{} : key{}.u64(request.older_than()).view()};
  tables.scan_back(table::bulk_change, before, [&](std::string_view, std::string_view value) {
    if (response.changes_size() == static_cast<int>(*limit)) {
      response.set_next_older_than(response.changes().rbegin()->id());
      return false;
    }
    parse_row(table::bulk_change, value, *response.add_changes());
    return true;
  });
  return response;
}

}  // namespace hive::core
