#include "core/views/worker_resources.hpp"

#include <string>

#include "base/mig_slices.hpp"
#include "base/worker_features.hpp"
#include "core/records/abandoned_rows.hpp"
#include "core/records/lingering_rows.hpp"
#include "core/records/record_reader.hpp"
#include "core/records/run_kinds.hpp"
#include "core/records/signature_table.hpp"

namespace hive::core::views {

resource_book read_resources(const table_reader& tables, const v1::Worker& worker) {
  resource_book book{booked_pools(worker.spec())};
  scan_prefix(tables, table::lease, key{}.u64(worker.id()), [&](std::string_view at, std::string_view) {
    if (const auto status = read_status(tables, read_u64(at, 8))) book.take(status->grant());
  });
  for_each_lingering(tables, [&](task_id, const v1::TaskStatus& row) {
    if (row.worker_id() == worker.id()) book.take(row.grant());
  });
  if (worker.state() == v1::WORKER_STATE_LOST) return book;  // its grants count again if it returns
  for_each_abandoned(tables, abandoned_key({worker.id()}),
                     [&book](task_id, const v1::TaskStatus& row) { book.take(row.grant()); });
  return book;
}

v1::Signature signature_of(const v1::TaskSpec& spec) {
  v1::Signature signature;
  signature.set_type(spec.type());
  signature.set_queue(spec.queue());
  *signature.mutable_required_capabilities() = spec.required_capabilities();
  *signature.mutable_worker_selector() = spec.worker_selector();
  for (const std::string& name : needed_worker_features(spec)) signature.add_worker_features(name);
  signature.mutable_needs()->set_worker_id(spec.required_worker_id());
  return signature;
}

bool serves_but_for_resources(const v1::Worker& worker, const v1::Signature& signature) {
  const std::uint64_t required = signature.needs().worker_id();
  return (required == 0 || required == worker.id()) && fits(signature, worker.spec()) &&
         serves(worker.spec(), signature) && is_in_scope_of(worker, signature) && !is_drained_for(worker, signature);
}

void add_resource_loads(const table_reader& tables, v1::Worker& worker) {
  if (worker.spec().resources().empty()) return;
  const resource_book book = read_resources(tables, worker);
  for (const auto& [name, pool] : book.pools()) {
    v1::ResourceLoad& load = *worker.add_resource_loads();
    load.set_name(name);
    load.set_total(amount_text(pool.size));
    load.set_used(amount_text(book.used(name)));
  }
  if (const auto row = read_record<v1::LimitKey>(tables, table::limit_key, worker_row(worker.id())))
    worker.set_reserved_task_id(row->reservation().task_id());
}

std::map<std::uint64_t, std::uint64_t> read_worker_reservations(const table_reader& tables) {
  std::map<std::uint64_t, std::uint64_t> reserved;
  tables.scan(table::limit_key, std::string(1, worker_mark), [&](std::string_view at, std::string_view row) {
    if (at.front() != worker_mark) return false;
    const v1::Reservation reservation = parse_record<v1::LimitKey>(table::limit_key, row)->reservation();
    if (reservation.worker_id() != 0) reserved.emplace(reservation.worker_id(), reservation.task_id());
    return true;
  });
  return reserved;
}

std::uint32_t count_slot_leases(const table_reader& tables, const v1::Worker& worker) {
  std::uint32_t count = 0;
  scan_prefix(tables, table::lease, key{}.u64(worker.id()), [&](std::string_view at, std::string_view) {
    const auto status = worker.spec().grants_max() == 0 ? std::nullopt : read_status(tables, read_u64(at, 8));
    count += status && status->grant().lane() != 0 ? 0U : 1U;
  });
  return count;
}

}  // namespace hive::core::views
