// The task_manager's reads of what running functions tell their clients: replies, published state and streams.
#include <cstdint>
#include <utility>

#include "actors/tasks/task_manager.hpp"
#include "core/queries/message_queries.hpp"
#include "core/queries/scoped_reads.hpp"
#include "core/validation/text_rules.hpp"
#include "wire/messages/read_news.hpp"

namespace hive {
namespace {

/// Only the answer says which task a unique key leads to.
template <class Response, class Request>
auto within_callers_scope(result<Response> (*query)(const core::table_reader&, const Request&)) {
  return [query](const core::table_reader& tables, const Request& request) -> result<Response> {
    result<Response> read = query(tables, request);
    if (!read || read->task_id() == 0 || request.unique_key().empty()) return read;
    // The end of a stream tells nothing about a task that has been purged.
    if constexpr (std::is_same_v<Response, v1::GetStreamResponse>) {
      if (read->state() == v1::TASK_STATE_UNSPECIFIED && read->items().empty()) return read;
    }
    const auto denied = core::check_read_by_key(tables, request.caller(), read->task_id());
    return denied ? result<Response>{*denied} : std::move(read);
  };
}

/// Answers with what `unlimited` reads: at once, or with `wait_ms` as soon as it has news.
template <class Response, class Request>
caf::result<Response> read_or_wait(task_manager_state& state, Request& request,
                                   result<Response> (*unlimited)(const core::table_reader&, const Request&)) {
  const auto query = within_callers_scope(unlimited);
  const std::int64_t wait_ms = request.wait_ms();
  if (wait_ms < 0 || wait_ms > read_wait_ms_max)
    return refuse(*state.context, state.name, core::out_of_range("wait_ms", wait_ms, 0, read_wait_ms_max));
  if (wait_ms == 0) return state.reads.answer(state, request, query);
  auto look = [request, query](const core::table_reader& tables) mutable {
    result<Response> read = query(tables, request);
    const bool is_news = has_news(request, read);
    const std::uint64_t task = read ? read->task_id() : 0;
    if (!is_news) continue_behind(read, request);
    return finding_of(std::move(read), is_news, task);
  };
  return answered_later<Response>(
      state.waits.answer(*state.self, *state.context, {wait_ms, request.unique_key(), false, std::move(look)}));
}

/// The general form of a read by key.
template <class Request, class ByKey>
Request general_read(const ByKey& by_key) {
  Request request;
  request.set_unique_key(by_key.unique_key());
  request.set_after(by_key.after());
  request.set_wait_ms(by_key.wait_ms());
  if (by_key.has_caller()) *request.mutable_caller() = by_key.caller();
  return request;
}

}  // namespace

caf::result<v1::GetReplyResponse> task_manager_state::serve(v1::GetReplyRequest& request) {
  return read_or_wait(*this, request, core::get_reply);
}

caf::result<v1::GetPublishedResponse> task_manager_state::serve(v1::GetPublishedRequest& request) {
  return read_or_wait(*this, request, core::get_published);
}

caf::result<v1::GetPublishedResponse> task_manager_state::serve(v1::GetPublishedByKeyRequest& request) {
  if (request.unique_key().empty()) return refuse(*context, name, core::invalid("unique_key", "must not be empty"));
  auto general = general_read<v1::GetPublishedRequest>(request);
  general.set_name(request.name());
  return serve(general);
}

caf::result<v1::GetStreamResponse> task_manager_state::serve(v1::GetStreamRequest& request) {
  return read_or_wait(*this, request, core::get_stream);
}

caf::result<v1::GetStreamResponse> task_manager_state::serve(v1::GetStreamByKeyRequest& request) {
  if (request.unique_key().empty()) return refuse(*context, name, core::invalid("unique_key", "must not be empty"));
  auto general = general_read<v1::GetStreamRequest>(request);
  return serve(general);
}

}  // namespace hive
