#include <string>
#include <utility>

#include "apps/hived/file_store/file_store.hpp"
#include "apps/hived/file_store/s3_access.hpp"
#include "base/file_tree.hpp"

namespace hive::apps {
namespace {

constexpr std::string_view s3_scheme = "s3://";

error bad_store(const std::string& why) { return {errc::invalid_argument, "files.store " + why, "files.store"}; }

result<std::shared_ptr<piece_store>> open_bucket(const config::node_config& settings) {
  std::string path = settings.files.store.substr(s3_scheme.size());
  while (path.ends_with('/')) path.pop_back();
  // Other characters would have to be escaped in the URL, and servers differ in how they sign those.
  constexpr const char* plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._/";
  if (!path_fault(path).empty() || path.find_first_not_of(plain) != std::string::npos)
    return bad_store("must be s3://BUCKET/PREFIX, with letters, digits, '-', '.' and '_' only");
  auto access = open_s3_access(settings, /*is_file_store=*/true);
  if (!access) return access.failure();
  const std::string bucket = path.substr(0, path.find('/'));
  return make_s3_store({access->endpoint + "/" + bucket, (path + "/").substr(bucket.size() + 1), access->region},
                       std::move(access->route), std::move(access->credentials));
}

}  // namespace

result<std::shared_ptr<piece_store>> open_file_store(const config::node_config& settings) {
  const std::string& store = settings.files.store;
  if (store.starts_with(s3_scheme)) return open_bucket(settings);
  if (store.find("://") != std::string::npos) return bad_store("must be a folder or s3://BUCKET/PREFIX");
  const std::filesystem::path data_dir = settings.node.data_dir;
  if (!store.empty()) return make_folder_store(store, /*is_shared=*/true, data_dir);
  if (settings.cluster.is_on()) return std::shared_ptr<piece_store>{};
  return make_folder_store(data_dir / "files", /*is_shared=*/false, data_dir);
}

}  // namespace hive::apps
