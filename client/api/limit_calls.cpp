#include <utility>

#include "client/calls/single_call.hpp"
#include "client/client.hpp"

namespace hive {
namespace {

constexpr auto its_limit = [](auto& response) { return std::move(*response.mutable_limit()); };
constexpr auto its_hold = [](auto& response) { return std::move(*response.mutable_hold()); };
constexpr auto its_queue = [](auto& response) { return std::move(*response.mutable_queue()); };

template <class Request>
Request about(std::string name, std::string message) {
  Request request;
  request.set_name(std::move(name));
  request.set_message(std::move(message));
  return request;
}

}  // namespace

async_client::future<v1::Limit> async_client::set_limit(v1::Limit limit) {
  v1::SetLimitRequest request;
  *request.mutable_limit() = std::move(limit);
  return ask_for(*channel_, std::move(request), its_limit);
}
async_client::future<v1::Limit> async_client::delete_limit(std::string name) {
  v1::DeleteLimitRequest request;
  request.set_name(std::move(name));
  return ask_for(*channel_, std::move(request), its_limit);
}
async_client::future<std::int64_t> async_client::hold_limit(std::string name, std::string key, milliseconds length,
                                                            std::string message) {
  v1::HoldLimitRequest request;
  request.set_name(std::move(name));
  request.set_key(std::move(key));
  request.set_duration_ms(length.count());
  request.set_message(std::move(message));
  return ask_for(*channel_, std::move(request), [](const auto& response) { return response.held_until_unix_ms(); });
}
async_client::future<v1::ListLimitsResponse> async_client::list_limits(v1::ListLimitsRequest request) {
  return ask(*channel_, std::move(request));
}
async_client::future<v1::GetLimitResponse> async_client::get_limit(v1::GetLimitRequest request) {
  return ask(*channel_, std::move(request));
}
async_client::future<v1::Queue> async_client::set_queue(v1::Queue queue) {
  v1::SetQueueRequest request;
  *request.mutable_queue() = std::move(queue);
  return ask_for(*channel_, std::move(request), its_queue);
}
async_client::future<v1::Queue> async_client::pause_queue(std::string name, std::string message) {
  return ask_for(*channel_, about<v1::PauseQueueRequest>(std::move(name), std::move(message)), its_queue);
}
async_client::future<v1::Queue> async_client::resume_queue(std::string name, std::string message) {
  return ask_for(*channel_, about<v1::ResumeQueueRequest>(std::move(name), std::move(message)), its_queue);
}
async_client::future<v1::Queue> async_client::delete_queue(std::string name) {
  v1::DeleteQueueRequest request;
  request.set_name(std::move(name));
  return ask_for(*channel_, std::move(request), its_queue);
}
async_client::future<v1::ListQueuesResponse> async_client::list_queues(v1::ListQueuesRequest request) {
  return ask(*channel_, std::move(request));
}

async_client::future<v1::Hold> async_client::create_hold(std::string name, std::string message) {
  return ask_for(*channel_, about<v1::CreateHoldRequest>(std::move(name), std::move(message)), its_hold);
}
async_client::future<v1::Hold> async_client::release_hold(std::string name, std::string message) {
  return ask_for(*channel_, about<v1::ReleaseHoldRequest>(std::move(name), std::move(message)), its_hold);
}
async_client::future<v1::ListHoldsResponse> async_client::list_holds(v1::ListHoldsRequest request) {
  return ask(*channel_, std::move(request));
}

result<v1::Limit> client::set_limit(v1::Limit limit) { return async().set_limit(std::move(limit)).get(); }
result<v1::Limit> client::delete_limit(std::string name) { return async().delete_limit(std::move(name)).get(); }
result<std::int64_t> client::hold_limit(std::string name, std::string key, milliseconds length, std::string message) {
  return async().hold_limit(std::move(name), std::move(key), length, std::move(message)).get();
}
result<v1::ListLimitsResponse> client::list_limits(v1::ListLimitsRequest request) {
  return async().list_limits(std::move(request)).get();
}
result<v1::GetLimitResponse> client::get_limit(v1::GetLimitRequest request) {
  return async().get_limit(std::move(request)).get();
}
result<v1::Queue> client::set_queue(v1::Queue queue) { return async().set_queue(std::move(queue)).get(); }
result<v1::Queue> client::pause_queue(std::string name, std::string message) {
  return async().pause_queue(std::move(name), std::move(message)).get();
}
result<v1::Queue> client::resume_queue(std::string name, std::string message) {
  return async().resume_queue(std::move(name), std::move(message)).get();
}
result<v1::Queue> client::delete_queue(std::string name) { return async().delete_queue(std::move(name)).get(); }
result<v1::ListQueuesResponse> client::list_queues(v1::ListQueuesRequest request) {
  return async().list_queues(std::move(request)).get();
}

result<v1::Hold> client::create_hold(std::string name, std::string message) {
  return async().create_hold(std::move(name), std::move(message)).get();
}
result<v1::Hold> client::release_hold(std::string name, std::string message) {
  return async().release_hold(std::move(name), std::move(message)).get();
}
result<v1::ListHoldsResponse> client::list_holds(v1::ListHoldsRequest request) {
  return async().list_holds(std::move(request)).get();
}

}  // namespace hive
