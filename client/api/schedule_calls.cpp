#include <utility>

#include "client/calls/single_call.hpp"
#include "client/client.hpp"

namespace hive {
namespace {

/// A request that has nothing but a name.
template <class Request>
Request named(std::string name) {
  Request request;
  request.set_name(std::move(name));
  return request;
}

}  // namespace

async_client::future<v1::SetScheduleResponse> async_client::set_schedule(v1::SetScheduleRequest request) {
  return ask(*channel_, std::move(request));
}

async_client::future<v1::GetScheduleResponse> async_client::get_schedule(std::string name, std::uint32_t next_count) {
  auto request = named<v1::GetScheduleRequest>(std::move(name));
  request.set_next_count(next_count);
  return ask(*channel_, std::move(request));
}

async_client::future<v1::ListSchedulesResponse> async_client::list_schedules(v1::ListSchedulesRequest request) {
  return ask(*channel_, std::move(request));
}

async_client::future<v1::DeleteScheduleResponse> async_client::delete_schedule(std::string name) {
  return ask(*channel_, named<v1::DeleteScheduleRequest>(std::move(name)));
}

async_client::future<v1::PauseScheduleResponse> async_client::pause_schedule(std::string name, std::string message) {
  auto request = named<v1::PauseScheduleRequest>(std::move(name));
  request.set_message(std::move(message));
  return ask(*channel_, std::move(request));
}

async_client::future<v1::ResumeScheduleResponse> async_client::resume_schedule(std::string name) {
  return ask(*channel_, named<v1::ResumeScheduleRequest>(std::move(name)));
}

async_client::future<v1::TriggerScheduleResponse> async_client::trigger_schedule(v1::TriggerScheduleRequest request) {
  return ask(*channel_, std::move(request));
}

result<v1::SetScheduleResponse> client::set_schedule(v1::SetScheduleRequest request) {
  return async().set_schedule(std::move(request)).get();
}
result<v1::GetScheduleResponse> client::get_schedule(std::string name, std::uint32_t next_count) {
  return async().get_schedule(std::move(name), next_count).get();
}
result<v1::ListSchedulesResponse> client::list_schedules(v1::ListSchedulesRequest request) {
  return async().list_schedules(std::move(request)).get();
}
result<v1::DeleteScheduleResponse> client::delete_schedule(std::string name) {
  return async().delete_schedule(std::move(name)).get();
}
result<v1::PauseScheduleResponse> client::pause_schedule(std::string name, std::string message) {
  return async().pause_schedule(std::move(name), std::move(message)).get();
}
result<v1::ResumeScheduleResponse> client::resume_schedule(std::string name) {
  return async().resume_schedule(std::move(name)).get();
}
result<v1::TriggerScheduleResponse> client::trigger_schedule(v1::TriggerScheduleRequest request) {
  return async().trigger_schedule(std::move(request)).get();
}

}  // namespace hive
