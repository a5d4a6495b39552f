#include <utility>

#include "client/calls/single_call.hpp"
#include "client/files.hpp"
#include "client/files/piece_cache.hpp"

namespace hive {

file_client::file_client(const client& connection) : channel_(connection.channel_) {}

file_client file_client::for_task(task_id task, attempt number) const {
  file_client copy = *this;
  copy.task_ = task;
  copy.attempt_ = number;
  return copy;
}

file_client file_client::with_cache(const std::filesystem::path& folder, std::uint64_t bytes_max) const {
  file_client copy = *this;
  copy.cache_ = std::make_shared<piece_cache>(folder, bytes_max);
  return copy;
}

result<v1::CheckFilesResponse> file_client::check(v1::CheckFilesRequest request) const {
  return ask(*channel_, std::move(request)).get();
}

result<v1::AdoptFileStoreResponse> file_client::adopt_store() const {
  return ask(*channel_, v1::AdoptFileStoreRequest{}).get();
}

result<v1::ListCacheResponse> file_client::list_cache(v1::ListCacheRequest request) const {
  return ask(*channel_, std::move(request)).get();
}

result<v1::DropCacheResponse> file_client::drop_cache(v1::DropCacheRequest request) const {
  return ask(*channel_, std::move(request)).get();
}

}  // namespace hive
